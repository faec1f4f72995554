package consensus

import (
	"bytes"
	"testing"

	"github.com/bmizerany/assert"
)

func TestLogReturnsBatchesAsTheyWere(t *testing.T) {
	batches := []Batch{
		{},
		{Proposer: "a", Seq: 1}, // a barrier
		{Proposer: "b", Seq: 7, Mutations: [][]byte{{}, []byte("x"), bytes.Repeat([]byte("long"), 100)}},
		{Proposer: "b", Seq: 8, Mutations: [][]byte{bytes.Repeat([]byte("larger than a chunk"), chunkSize/8)}},
		{Proposer: "a", Seq: 2, Mutations: [][]byte{[]byte("y")}},
	}
	l := newLog(3, 1<<20)
	l.restart(10)
	for k, b := range batches {
		l.append(11+uint64(k), b)
	}
	_, ok := l.from(12, 10, MaxMessageSize)
	assert.T(t, !ok, "only three are kept")
	got, ok := l.from(13, 10, MaxMessageSize)
	assert.T(t, ok)
	assert.Equal(t, batches[2:], got)
	for l.count > 0 {
		l.dropFirst()
	}
	assert.Equal(t, 0, l.bytes)
}

func TestExtendedLogIsBounded(t *testing.T) {
	e := newEngineWith(t, Config{Retain: 3, RetainBytes: 20 * entrySize})
	expect := func(first uint64) {
		batches, _ := e.log.from(e.log.first, MaxLogBatches, MaxMessageSize)
		assert.Equal(t, int(101-first), len(batches))
		for k, b := range batches {
			assert.Equal(t, first+uint64(k), b.Seq)
		}
	}
	for i := uint64(1); i <= 100; i++ {
		e.ExtendLog(i > 85)
		e.log.append(i, Batch{Proposer: "b", Seq: i})
	}
	expect(89)
	e.ExtendLog(false)
	expect(98)
}

func TestLogIsLargeOnlyWhileSomebodyNeedsIt(t *testing.T) {
	e := newEngine(t)
	const size, batches = 1 << 20, 20
	for i := uint64(1); i <= batches; i++ {
		e.log.append(i, Batch{Proposer: "b", Seq: i, Mutations: [][]byte{make([]byte, size)}})
	}
	e.window.applied = batches
	firstAfter := func(b, c uint64) uint64 {
		e.peer("b").applied, e.peer("c").applied = b, c
		e.dropSpareLog()
		return e.log.first
	}
	assert.Equal(t, uint64(4), firstAfter(batches, 3))
	e.ExtendLog(true)
	assert.Equal(t, uint64(4), firstAfter(batches, batches))
	e.ExtendLog(false)
	assert.Equal(t, uint64(batches-spareLogBytes/size+1), firstAfter(batches, batches))
}
