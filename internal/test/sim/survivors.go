package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// In these drills, what a survivor knows misleads it. Random faults hardly ever get there: each drill needs several steps in one order. As
// in a comeback drill, no operator helps, and no acknowledged write may be lost that a living process has.

func planSurvivors(voters int) func(*plan, *rand.Rand) {
	return func(p *plan, r *rand.Rand) {
		planUnattended(p, r)
		p.voters, p.window, p.timeout, p.patience = voters, pick(r, 64, 1024), time.Minute, shortPatience
		p.clients, p.keys, p.latency, p.closesLinks, p.damaged = 2, 4, "lan", true, 0
	}
}

// shortPatience is over long before a silent host of these drills answers again. So only a survivor keeps the others from founding a cluster.
const shortPatience = 5 * time.Second

// shrinkUnseen cuts a voter off. Meanwhile the cluster shrinks to one voter, which may be outside the list.
func (w *world) shrinkUnseen() {
	d := w.comebacks
	d.withSpare(func(spare *node) {
		survivor, writer := w.at[w.hostList[0]], w.at[w.hostList[1]]
		last := pick(d.r, spare, w.at[w.hostList[2]])
		cut := d.linksOf(survivor)
		d.cut(cut, 1)
		w.makeOnlyVoter(last, writer)
		d.whenOnlyVoter(last, func() {
			d.cut(cut, -1)
			d.strand(survivor, last)
		})
	})
}

// shrinkUndecided lets one of two voters propose that a third host is the only voter. That is decided, and the proposer never learns it.
func (w *world) shrinkUndecided() {
	d := w.comebacks
	d.withSpare(func(last *node) {
		survivor := w.at[w.hostList[0]]
		d.cut([]link{{survivor.addr, last.addr}}, 1) // so that the observer follows the voter that learns the decision
		var change uint64                            // its instance
		w.interceptMessage = func(m *consensus.Message, post func()) {
			if change == 0 && m.Kind == consensus.Suggest && slices.ContainsFunc(m.Batch.Mutations, changesSlot) {
				change = m.Range.Lo
			}
			if m.To != survivor.id || change == 0 || hideDecision(m, change) {
				post()
			}
		}
		w.makeOnlyVoter(last, survivor)
		d.whenOnlyVoter(last, func() {
			w.interceptMessage = nil
			d.strand(survivor, last)
		})
	})
}

func changesSlot(mutation []byte) bool {
	m, err := store.DecodeMutation(mutation)
	return err == nil && slotGlob.Match(m.Path)
}

// hideDecision takes out of m what says that instance i was decided. It reports whether something is left.
func hideDecision(m *consensus.Message, i uint64) bool {
	switch {
	case i < m.Range.Lo || i >= m.Range.Hi:
		return true
	case m.Kind == consensus.Log:
		m.Range.Hi, m.Batches = i, m.Batches[:i-m.Range.Lo]
		return len(m.Batches) > 0
	}
	return m.Kind != consensus.Accepted && m.Kind != consensus.Decided
}

// withSpare starts an observer outside the list, and calls then when all hosts of the list vote and know it.
func (d *comebacks) withSpare(then func(spare *node)) {
	w := d.w
	w.after(comebackFaults, d.end)
	addr := w.newAddr()
	w.startListed(addr)
	spare := w.at[addr]
	d.whenAllVote(func() {
		w.when(tickEvery, func() bool {
			return !slices.ContainsFunc(w.alive(), func(n *node) bool { return !registered(n.tree(), spare.id) })
		}, func() { then(spare) })
	})
}

func (d *comebacks) whenAllVote(then func()) {
	w := d.w
	w.when(tickEvery, func() bool {
		voters := votersOf(w.alive())
		return len(voters) == len(w.hostList) && !slices.ContainsFunc(voters, func(n *node) bool { return len(n.core.Position().Eras) > 1 })
	}, then)
}

// makeOnlyVoter lets the operator give the first slot to n, and close all others. The changes share a batch of the writer.
func (w *world) makeOnlyVoter(n, writer *node) {
	changes := []store.Mutation{setting(calDir+"0", n.id)}
	for e := range writer.tree().All(slotGlob) {
		if e.Path != changes[0].Path {
			changes = append(changes, deleting(e.Path))
		}
	}
	writer.turn(func() {
		for _, m := range changes {
			w.noteWrite(writer, m)
			writer.stepper.Propose(m.Append(nil), func(store.Event, error) {})
		}
	})
}

func (d *comebacks) whenOnlyVoter(n *node, then func()) {
	d.w.when(tickEvery, func() bool {
		eras := n.core.Position().Eras
		return len(eras) == 1 && slices.Equal(eras[0].Voters, []string{n.id})
	}, then)
}

// strand cuts the last voter off, where a client goes on writing, and restarts the other hosts of the list except the survivor. So most
// voters that the survivor knows have ended or are silent, and most hosts of its list answer.
func (d *comebacks) strand(survivor, last *node) {
	d.w.trace("%s does not know that %s is the only voter", survivor.id, last.id)
	d.cut(d.linksOf(last), 1)
	d.w.addClient(last)
	for _, addr := range d.w.hostList {
		if addr != survivor.addr && addr != last.addr {
			d.kill(addr)
		}
	}
}

// linksOf returns the links between the host of n and the others, in both directions.
func (d *comebacks) linksOf(n *node) (links []link) {
	for _, other := range d.w.alive() {
		if other != n {
			links = append(links, link{n.addr, other.addr}, link{other.addr, n.addr})
		}
	}
	return links
}

func planSplitVotes(p *plan, r *rand.Rand) {
	planSurvivors(5)(p, r)
	p.clients, p.keys, p.think = 4, 16, 50*time.Millisecond
}

// splitVotes lets two of five voters each get the suggestions of another writer, and nothing else. Then the others are killed. Each survivor has voted for acknowledged
// writes that the other one lacks, and has applied none of them.
func (w *world) splitVotes() {
	d := w.comebacks
	w.after(comebackFaults, d.end)
	w.after(3*time.Second, func() { // by then, most files exist
		survivors, others := w.hostList[:2], w.hostList[2:]
		writerOf := map[string]string{} // by ids
		for k, survivor := range survivors {
			w.addClient(w.at[others[k]])
			writerOf[w.at[survivor].id] = w.at[others[k]].id
		}
		w.interceptMessage = func(m *consensus.Message, post func()) {
			if writer, survives := writerOf[m.To]; !survives || m.From == writer && m.Kind == consensus.Suggest {
				post()
			}
		}
		w.after(between(d.r, 100*time.Millisecond, 600*time.Millisecond), func() {
			w.interceptMessage = nil
			if d.r.IntN(2) == 0 {
				d.killForLong(others)
				return
			}
			for _, addr := range others {
				d.kill(addr)
			}
		})
	})
}

// killForLong ends a majority of the hosts, which stay away for a while. The survivors cannot found a cluster without them. So they must
// stay members, where clients can read and an operator can escape.
func (d *comebacks) killForLong(hosts []string) {
	w := d.w
	for _, addr := range hosts {
		w.at[addr].kill()
	}
	w.after(longestAbsence, func() {
		for _, n := range w.alive() {
			if !n.joined() {
				w.fail("%s has left its cluster, and most hosts are away", n.id)
			}
		}
		for _, addr := range hosts {
			w.startListed(addr)
		}
	})
}

// stopAllForLong asks all processes to end. The first host is started again only when they have waited for longer than a hand-over may take.
func (w *world) stopAllForLong() {
	d := w.comebacks
	w.after(comebackFaults, d.end)
	d.whenAllVote(func() {
		backAt := w.now + between(d.r, killAfter, 2*killAfter)
		for _, n := range w.alive() {
			d.askToLeave(n, func() {
				if len(w.alive()) == 1 && !d.over {
					w.fail("%s exits, and has the only copy of the data", n.id)
				}
				n.crash()
				w.after(backAt-w.now, func() { w.startListed(n.addr) })
			})
		}
	})
}

// loseConsensusMessages loses all messages of consensus for a while. No voter has a majority then, but all answer each other's questions.
// None has ended, so all must stay in their cluster.
func (w *world) loseConsensusMessages() {
	d := w.comebacks
	w.after(comebackFaults, d.end)
	d.whenAllVote(func() {
		w.interceptMessage = func(*consensus.Message, func()) {}
		w.after(between(d.r, longestSilence, longestAbsence), func() {
			w.interceptMessage = nil
			for _, n := range w.alive() {
				if !n.writable() || n.former != nil {
					w.fail("%s has left its cluster, and no voter has ended", n.id)
				}
			}
		})
	})
}

// replaceHost gives the slot of a host to a new one, as the manual describes. Another host still has the old list. It is cut off from the
// two that go on, and is restarted. It must wait for them. With the replaced host, it would be a majority of that list.
func (w *world) replaceHost() {
	d := w.comebacks
	d.withSpare(func(spare *node) {
		writer, stale, replaced := w.at[w.hostList[0]], w.hostList[1], w.at[w.hostList[2]]
		d.askToLeave(replaced, replaced.crash)
		w.when(tickEvery, func() bool { return replaced.dead && spare.writable() && len(writer.core.Position().Eras) == 1 }, func() {
			for _, here := range []string{writer.addr, spare.addr} {
				d.cut([]link{{here, stale}, {stale, here}, {here, replaced.addr}, {replaced.addr, here}}, 1)
			}
			w.addClient(writer)
			d.kill(stale)
		})
	})
}

// noteVotesGiven notes that n, as a voter, has told another survivor how it has voted.
func (n *node) noteVotesGiven(v *codec.Votes) {
	if v.Messages != nil && n.core != nil && n.core.Cluster() == v.Cluster && slices.Contains(lastVoters(n.core.Position()), n.id) {
		n.gaveVotes = n.core
	}
}

func lastVoters(s consensus.Snapshot) []string { return s.Eras[len(s.Eras)-1].Voters }

// checkNoLaterVote checks that n takes no part in consensus after it has given its votes. The next cluster would not know of that.
func (c *checker) checkNoLaterVote(n *node, m *consensus.Message) {
	if n.gaveVotes != nil && n.gaveVotes == n.stepper.Core() && m.Kind <= consensus.Accepted {
		c.w.fail("%s has given its votes to another survivor, and sends %v", n.id, m)
	}
}
