package consensus

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// Each test here is for one rule of the protocol. A simulated cluster rarely shows that one is missing, because the
// others make up for it.

const delay = DefaultFillDelay

// newEngine returns engine a. The voters are a, b and c unless the test names others. They send nothing unless the
// test does.
func newEngine(t *testing.T, voters ...string) *Engine {
	t.Helper()
	return newEngineWith(t, Config{Window: 16}, voters...)
}

// newEngineWith is newEngine with another configuration. With the default window, an engine never skips ahead to the
// end of its window.
func newEngineWith(t *testing.T, c Config, voters ...string) *Engine {
	t.Helper()
	if voters == nil {
		voters = []string{"a", "b", "c"}
	}
	c.ID, c.Rand = "a", rand.New(rand.NewPCG(1, 1))
	e, err := New(c, Founding(voters...))
	assert.Equal(t, nil, err)
	return e
}

// sent returns the messages of this kind that e sends in one turn.
func sent(e *Engine, kind Kind) []Message {
	var found []Message
	for _, m := range e.Ready().Messages {
		if m.Kind == kind {
			found = append(found, m)
		}
	}
	return found
}

// sentDuring lets time pass, and returns the messages of this kind that e sends. Some voters answer heartbeats.
func sentDuring(e *Engine, from, to time.Duration, kind Kind, answering ...string) []Message {
	var found []Message
	for now := from; now <= to; now += 10 * time.Millisecond {
		e.Tick(now)
		for _, id := range answering {
			answerFrom(e, id)
		}
		found = append(found, sent(e, kind)...)
	}
	return found
}

// answerFrom delivers a heartbeat of id that echoes one sent now.
func answerFrom(e *Engine, id string) {
	e.Step(Message{Kind: Status, From: id, To: e.id, Sent: e.now, Echo: e.now})
}

// skipUpTo makes all voters skip their instances up to i.
func skipUpTo(e *Engine, i uint64) {
	for _, v := range e.windowVoters() {
		if v != e.id {
			e.Step(Message{Kind: Skip, From: v, To: e.id, Skip: Range{1, i + 1}})
		}
	}
	e.broadcastSkip(e.skipTo(i + 1))
}

func checkInvariants(t *testing.T, e *Engine) {
	t.Helper()
	assert.Equal(t, nil, e.Check())
}

// applyAll applies what e has decided. The voters stay the same.
func applyAll(e *Engine) {
	for _, d := range e.Ready().Decisions {
		e.Applied(d.Instance, nil)
	}
}

func TestConfigErrorsNameTheField(t *testing.T) {
	good := Config{ID: "a", Rand: rand.New(rand.NewPCG(1, 1))}
	assert.Equal(t, nil, good.Validate())
	for field, change := range map[string]func(*Config){
		"ID":          func(c *Config) { c.ID = "" },
		"Rand":        func(c *Config) { c.Rand = nil },
		"Window":      func(c *Config) { c.Window = MaxWindow + 1 },
		"FillDelay":   func(c *Config) { c.FillDelay = -1 },
		"MaxInFlight": func(c *Config) { c.MaxInFlight = -1 },
		"BatchBytes":  func(c *Config) { c.BatchBytes = MaxBatchBytes + 1 },
		"WindowBytes": func(c *Config) { c.WindowBytes = -1 },
		"RetainBytes": func(c *Config) { c.RetainBytes = -1 },
	} {
		c := good
		change(&c)
		err := c.Validate()
		assert.T(t, err != nil, field)
		assert.Equal(t, "consensus: bad configuration: "+field, err.Error()[:len("consensus: bad configuration: "+field)])
	}
}

func TestVotersAreTheCurrentOnes(t *testing.T) {
	e := newEngine(t, "c", "a", "b")
	assert.Equal(t, []string{"a", "b", "c"}, e.Voters())
	skipUpTo(e, 1)
	e.Ready()
	e.Applied(1, []string{"d", "a"})
	assert.Equal(t, []string{"a", "d"}, e.Voters())
}

func TestSentBatchesAreReleased(t *testing.T) {
	e := newEngine(t)
	assert.Equal(t, nil, e.Propose(1, make([]byte, 100)))
	e.Ready()
	e.Ready()
	e.Ready()
	for _, m := range slices.Concat(e.out.messages[:cap(e.out.messages)], e.out.lentMessages[:cap(e.out.lentMessages)]) {
		assert.Equal(t, 0, len(m.Batch.Mutations))
	}
}

// The large slice of one busy turn is not kept.
func TestLargeMessageSliceIsReleased(t *testing.T) {
	e := newEngine(t)
	for range 10 * maxKeptCapacity {
		e.send(Message{To: "b"})
	}
	assert.Equal(t, 10*maxKeptCapacity, len(e.Ready().Messages))
	for range 3 {
		e.send(Message{To: "b"})
		assert.T(t, len(e.Ready().Messages) > 0)
	}
	assert.T(t, cap(e.out.messages) <= maxKeptCapacity && cap(e.out.lentMessages) <= maxKeptCapacity, cap(e.out.messages), cap(e.out.lentMessages))
}
