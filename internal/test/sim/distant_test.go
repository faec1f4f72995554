package sim

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/store"
)

// A distant voter took the session leader for silent and replaced it, again and again. As the leader it answered renewals too
// late, so masters at the other voters lost their locks although no host had failed.
func TestDistantVoterCostsNoSession(t *testing.T) {
	need.Slow(t)
	for _, roundTrip := range []time.Duration{400 * msec, 850 * msec, 950 * msec, 1500 * msec} {
		for _, c := range []struct {
			name     string
			distant  int  // in the order in which the voters become the session leader
			isLeader bool // when its link becomes slow
			changes  int  // of the session leader, after the first one
		}{{"first", 0, false, 0}, {"last", 4, false, 0}, {"leader", 0, true, 1}} {
			t.Run(fmt.Sprint(c.name, ",", roundTrip), func(t *testing.T) {
				w, voters := fiveVoters()
				distant, near := voters[c.distant], voters[2]
				if c.isLeader {
					keepSessionAt(w, near)
					assert.Equal(t, []string{distant.id}, sessionLeaders(w, near, 3*time.Second))
				}
				distant.slowLink = &slowLink{delay: roundTrip / 2}
				if !c.isLeader {
					w.runFor(5 * time.Second) // the voters measure their round trips
					keepSessionAt(w, near)
				}
				leaders := sessionLeaders(w, near, 30*time.Second)
				assert.Equal(t, nil, w.failure)
				assert.Equal(t, 1+c.changes, len(leaders), leaders)
				assert.NotEqual(t, distant.id, leaders[c.changes])
			})
		}
	}
}

// If all voters are distant, the first session leader stays.
func TestSessionLeaderStaysAmongDistantVoters(t *testing.T) {
	need.Slow(t)
	w, voters := fiveVoters()
	for k, n := range voters {
		n.slowLink = &slowLink{delay: 220*msec - time.Duration(k)*10*msec}
	}
	w.runFor(5 * time.Second)
	keepSessionAt(w, voters[2])
	assert.Equal(t, []string{voters[0].id}, sessionLeaders(w, voters[2], 30*time.Second))
	assert.Equal(t, nil, w.failure)
}

// Two voters lose each other while all links are slow. When the links are fast again, each has an old round trip of the other. If
// they replaced each other again and again, no session would ever end.
func TestOldRoundTripDoesNotMakeAVoterDistant(t *testing.T) {
	need.Slow(t)
	w, voters := fiveVoters()
	for _, n := range voters {
		n.slowLink = &slowLink{delay: 150 * msec}
	}
	w.runFor(5 * time.Second)
	keepSessionAt(w, voters[2])
	w.network.clean = false
	w.network.cut(idsOf(voters[:2]), idsOf(voters[:2]), true)
	for _, n := range voters {
		*n.slowLink = slowLink{}
	}
	w.runFor(10 * time.Second)
	leaders := sessionLeaders(w, voters[2], 10*time.Second)
	assert.Equal(t, nil, w.failure)
	assert.Equal(t, 1, len(leaders), leaders)
}

// A voter that was asked to stop took a distant one for silent, and emptied its slot. That left a single voter.
func TestDistantVoterKeepsItsSlotWhenAnotherOneStops(t *testing.T) {
	need.Slow(t)
	for _, roundTrip := range []time.Duration{600 * msec, 950 * msec, 1200 * msec} {
		w := steadyWorldWithPulse(3, peer.DefaultPulse)
		w.runFor(5 * time.Second)
		leaving, distant := w.nodes[0], w.nodes[2]
		distant.slowLink = &slowLink{delay: roundTrip / 2}
		w.runFor(5 * time.Second) // the voters measure their round trips
		leaving.askToLeave()
		w.run(w.now+10*time.Second, func() bool {
			assert.T(t, distant.writable(), roundTrip)
			return w.failed()
		})
		assert.Equal(t, nil, w.failure)
		assert.T(t, leaving.mayEnd, roundTrip)
		assert.Equal(t, idsOf(w.nodes[1:]), idsOf(votersOf(w.alive())), roundTrip)
	}
}

// fiveVoters returns a cluster that has sessions, and its voters sorted by id.
func fiveVoters() (*world, []*node) {
	w := steadyWorldWithPulse(5, peer.DefaultPulse)
	w.runFor(5 * time.Second)
	return w, slices.SortedFunc(slices.Values(w.nodes), func(a, b *node) int { return cmp.Compare(a.id, b.id) })
}

// keepSessionAt makes the run fail unless a session at n is always renewed in time.
func keepSessionAt(w *world, n *node) {
	w.loadEnd = time.Hour
	(&siteLoad{w: w}).keepSession(n, ctl.DefaultTTL)
}

// sessionLeaders runs the cluster, and returns the session leaders that n sees meanwhile.
func sessionLeaders(w *world, n *node, span time.Duration) (ids []string) {
	w.run(w.now+span, func() bool {
		if id, _, _ := n.core.Store().Snapshot().Get(store.KeeperPath); len(id) > 0 {
			ids = slices.Compact(append(ids, string(id)))
		}
		return w.failed()
	})
	return ids
}
