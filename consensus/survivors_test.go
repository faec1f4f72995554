package consensus

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// With five voters, b owns 1 and 6, c owns 2, and e owns 4.
func TestSurvivorAdoptsVotesOfAnother(t *testing.T) {
	e := newEscapeTest(t, "a", "b", "c", "d", "e")
	chosen := Batch{"b", 1, [][]byte{{1}}}
	e.Step(Message{Kind: Suggest, From: "e", To: "a", Owner: "e", Range: one(4), Batch: Batch{"e", 2, [][]byte{{2}}}})
	e.Adopt([]Message{
		{Kind: Promise, Owner: "e", Range: one(4), Votes: []Vote{{4, 7, Batch{}}}}, // the instance was revoked
		{Kind: Promise, Owner: "b", Range: one(6), Votes: []Vote{{6, 0, chosen}}},
		{Kind: Decided, Owner: "c", Range: one(2), Batch: Batch{"c", 1, nil}},
	})
	e.escape()
	assert.Equal(t, Batch{}, e.batches[4])
	assert.Equal(t, chosen, e.batches[6])
	assert.Equal(t, "c", e.batches[2].Proposer)
}

func TestSurvivorAdoptsLogOfAnother(t *testing.T) {
	ahead := newEscapeTest(t)
	skipUpTo(ahead.Engine, 5)
	ahead.propose(1)
	ahead.Step(Message{Kind: Accepted, From: "b", To: "a", Owner: "a", Range: one(6)})
	ahead.applyReady()
	behind, err := New(Config{ID: "b", Window: 16, Rand: rand.New(rand.NewPCG(1, 1))}, Founding("a", "b", "c"))
	assert.Equal(t, nil, err)
	votes, ok := ahead.Votes(0)
	assert.T(t, ok)
	behind.Adopt(votes)
	assert.Equal(t, int(ahead.last), len(behind.Ready().Decisions))
	ahead.Trim()
	_, ok = ahead.Votes(0)
	assert.T(t, !ok, "an engine that is so far behind needs a snapshot")
}

// A cluster of five writes, and messages are lost and late. Then three voters end. Each batch that anybody has seen decided, and
// for which a survivor has voted, must be in the log of the survivor that is ahead. The next cluster begins with the
// newest data. The log of the other survivor must be the same, up to the end of its window.
func TestSurvivorsLoseNothing(t *testing.T) {
	saved := 0
	for seed := range uint64(60) {
		saved += survive(t, seed)
	}
	assert.T(t, saved > 60, "survivors had to adopt votes", saved)
}

func survive(t *testing.T, seed uint64) (saved int) {
	r := rand.New(rand.NewPCG(seed, 1))
	ids := []string{"a", "b", "c", "d", "e"}
	engines, seen := map[string]*Engine{}, map[uint64]Batch{}
	logs := map[string]map[uint64]string{}
	var mail []Message
	take := func(id string) {
		ready := engines[id].Ready()
		mail = append(mail, slices.Clone(ready.Messages)...)
		for _, d := range slices.Clone(ready.Decisions) {
			seen[d.Instance], logs[id][d.Instance] = d.Batch, d.Batch.String()
			engines[id].Applied(d.Instance, ids)
		}
	}
	for _, id := range ids {
		e, err := New(Config{ID: id, Window: 64, Rand: rand.New(rand.NewPCG(seed, 2))}, Founding(ids...))
		assert.Equal(t, nil, err)
		engines[id], logs[id] = e, map[uint64]string{}
	}
	tag := uint64(0)
	for step := range 400 {
		id := ids[r.IntN(5)]
		if r.IntN(4) == 0 {
			tag++
			_ = engines[id].Propose(tag, []byte(fmt.Sprint(id, tag)))
		}
		engines[id].Tick(time.Duration(step) * delay / 10)
		take(id)
		for range r.IntN(12) {
			if len(mail) == 0 {
				break
			}
			k := r.IntN(min(len(mail), 30))
			m := mail[k]
			mail = slices.Delete(mail, k, k+1)
			if r.IntN(20) > 0 {
				engines[m.To].Step(m)
				take(m.To)
			}
		}
	}
	survivors := []string{"a", "d"}
	voted := map[uint64]bool{}
	for _, id := range survivors {
		for i := range engines[id].window.size {
			if inst := engines[id].window.at(engines[id].window.applied + 1 + i); inst.acceptor.hasAccepted || inst.learner.decided {
				voted[inst.number] = true
			}
		}
	}
	a, d := engines["a"], engines["d"]
	ofA, okA := a.Votes(d.LastApplied())
	ofD, okD := d.Votes(a.LastApplied())
	assert.T(t, okA && okD)
	a.Adopt(ofD)
	d.Adopt(ofA)
	newest := max(a.LastApplied(), d.LastApplied())
	for _, id := range survivors {
		before, windowEnd := engines[id].LastApplied(), engines[id].window.end()
		engines[id].Escape()
		for _, decision := range engines[id].Ready().Decisions {
			logs[id][decision.Instance] = decision.Batch.String()
		}
		for i, batch := range seen {
			isLeftToOther := before < newest && i >= windowEnd
			if i <= before || !voted[i] || isLeftToOther {
				continue
			}
			assert.Equal(t, batch.String(), logs[id][i], seed, id, i)
			saved++
		}
	}
	for i, batch := range logs["a"] {
		if other, known := logs["d"][i]; known {
			assert.Equal(t, batch, other, seed, i)
		}
	}
	return saved
}
