package sim

import (
	"encoding/binary"
	"fmt"
	"hash"
	"hash/crc64"
	"time"

	"github.com/ha/doozerd/consensus"
)

// A digest has the hashes of a run. A refactoring must leave them unchanged.
type digest struct {
	events hash.Hash64 // every message, every dialled address, every trace entry and every outcome, each with its time
	log    hash.Hash64 // what the nodes log; separate, so that a reworded message hides no change of behaviour
	buffer []byte
}

var digestTable = crc64.MakeTable(crc64.ECMA)

// Hash runs one seed, like Run. It also returns a hash of the messages and outcomes, and a hash of the logs of the nodes.
func Hash(seed uint64) (r Result, events, log uint64) {
	w := newWorld(seed, nil)
	d := &digest{events: crc64.New(digestTable), log: crc64.New(digestTable)}
	w.digest = d
	r = w.simulate()
	d.add(w.now, "%+v", r)
	return r, d.events.Sum64(), d.log.Sum64()
}

// add adds an event. d may be nil.
func (d *digest) add(now time.Duration, format string, args ...any) {
	if d != nil {
		d.buffer = fmt.Appendf(binary.AppendVarint(d.buffer[:0], int64(now)), format, args...)
		d.events.Write(d.buffer)
	}
}

// addFrame adds a frame that is sent. Most messages of consensus are never encoded, and fmt would take longer than the run itself.
func (d *digest) addFrame(now time.Duration, f *frame) {
	if d == nil {
		return
	}
	m := &f.message
	d.buffer = append(d.buffer[:0], f.body...)
	d.appendText(f.route.n.id, f.to.id, f.cluster, m.Owner)
	d.appendNumbers(uint64(now), f.level, uint64(m.Kind), m.Range.Lo, m.Range.Hi, m.Ballot, m.Skip.Lo, m.Skip.Hi, m.Applied)
	d.appendNumbers(uint64(m.Sent), uint64(m.Echo), uint64(m.Held), uint64(m.RoundTrip))
	d.appendBatches(m.Batch)
	d.appendBatches(m.Batches...)
	for _, v := range m.Votes {
		d.appendNumbers(v.Instance, v.Ballot)
		d.appendBatches(v.Batch)
	}
	d.appendNumbers(m.Kept...)
	if m.Receiving || m.Short {
		d.appendText("no large answer")
	}
	if m.Answer {
		d.appendText("answer")
	}
	d.events.Write(d.buffer)
}

func (d *digest) appendNumbers(numbers ...uint64) {
	for _, n := range numbers {
		d.buffer = binary.AppendUvarint(d.buffer, n)
	}
}

func (d *digest) appendText(texts ...string) {
	for _, s := range texts {
		d.buffer = append(append(d.buffer, s...), 0)
	}
}

func (d *digest) appendBatches(batches ...consensus.Batch) {
	for _, b := range batches {
		d.appendText(b.Proposer)
		d.appendNumbers(b.Seq)
		for _, m := range b.Mutations {
			d.appendNumbers(uint64(len(m)))
			d.buffer = append(d.buffer, m...)
		}
	}
}
