package peer

import (
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/disks"
)

// allWaiting returns a cluster in which all members have just waited for the disks.
func allWaiting(t *testing.T) *rig {
	r := newRig(t)
	r.tune = func(c *Config) { c.Pulse = time.Hour } // pulses are batches, too
	r.settle(3, 3)
	r.sync("A", r.rev("A"))
	r.run(4*time.Second, r.storing(threeHosts, "A", "B", "C"))
	assert.Equal(t, nil, r.set("A", "/x", "0"))
	r.run(4 * rigTurn)
	for _, id := range r.order {
		r.sync(id, r.rev(id))
	}
	r.run(2 * rigTurn)
	r.storing(threeHosts, "A", "B", "C")()
	r.run(2 * rigTurn)
	return r
}

// receivers lets the journal of a node report a rev, and returns the members that get the report.
func (r *rig) receivers(id string, stored int64) string {
	c := r.cores[id]
	c.NoteJournal(codec.JournalReport{Name: "journal of " + id, Stored: stored, Host: c.Config().Addr, Hosts: threeHosts, Cluster: c.Cluster()})
	out := c.Ready()
	r.send(id, out)
	var to []string
	for _, n := range out.Notes {
		if len(n.Journals) > 0 {
			to = append(to, n.To)
		}
	}
	return strings.Join(to, " ")
}

func TestEveryWaitingMemberGetsEveryReport(t *testing.T) {
	r := allWaiting(t)
	assert.Equal(t, nil, r.set("A", "/x", "1"))
	r.run(4 * rigTurn)
	assert.Equal(t, "A B", r.receivers("C", r.rev("A")))
}

func TestAllWhoWaitLearnThatADiskIsNotSure(t *testing.T) {
	r := allWaiting(t)
	assert.Equal(t, "A B", r.receivers("C", 0))
	r.turn()
	assert.Equal(t, int64(0), r.cores["A"].Status().Disks[2].Stored)
}

// A client may call Sync at another server than the one that it has written to.
func TestSyncOfAnotherMembersWriteIsNotDelayed(t *testing.T) {
	r := allWaiting(t)
	assert.Equal(t, nil, r.set("A", "/x", "1"))
	r.run(2 * rigTurn)
	r.storing(threeHosts, "A", "C")()
	r.run(2 * rigTurn)
	synced := r.sync("B", r.rev("A"))
	assert.Equal(t, nil, *synced)
}

// The journal of a host may follow the node of another one.
func TestSlowerJournalOfANodeIsReported(t *testing.T) {
	r := allWaiting(t)
	c := r.cores["C"]
	report := func(stored int64) {
		c.NoteJournal(codec.JournalReport{Name: "journal of B", Stored: stored, Host: "10.0.0.2:1", Hosts: threeHosts, Cluster: c.Cluster()})
		r.run(2 * rigTurn)
	}
	report(r.rev("C"))
	assert.Equal(t, nil, r.set("A", "/x", "1"))
	rev := r.rev("A")
	synced := r.sync("A", rev)
	r.run(2 * rigTurn)
	assert.Equal(t, "A B", r.receivers("C", rev))
	assert.Equal(t, nil, r.set("A", "/x", "2"))
	r.run(2 * rigTurn)
	report(rev)
	assert.Equal(t, nil, *synced)
}

// The journals have nothing more to report.
func TestLostReportIsSentAgain(t *testing.T) {
	r := allWaiting(t)
	assert.Equal(t, nil, r.set("A", "/x", "1"))
	synced := r.sync("A", r.rev("A"))
	r.run(2 * rigTurn)
	r.cut["A"] = true
	r.storing(threeHosts, "B", "C")()
	r.run(2 * rigTurn)
	r.cut["A"] = false
	assert.Equal(t, errPending, *synced)
	r.run(disks.ReviewInterval + 3*rigTurn)
	assert.Equal(t, nil, *synced)
}

// A node that has just joined may not have heard of a journal yet.
func TestMissingJournalIsReported(t *testing.T) {
	r := founded(t, 3, 3)
	isReported := func(id string) bool { return r.cores[id].Status().Volatile }
	assert.T(t, !isReported("A"))
	r.run(2 * disks.HearJournals)
	assert.T(t, isReported("A") && isReported("B"))
	r.cores["A"].NoteJournal(codec.JournalReport{Name: "db1:/j", Stored: 1})
	r.run(2 * disks.ShareInterval)
	assert.T(t, !isReported("A") && !isReported("B"))
}
