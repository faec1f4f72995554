package peer

import (
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/link"
	"github.com/ha/doozerd/store"
)

func TestLogSaysThatTheRevsOfAnEpochAreUsedUp(t *testing.T) {
	for rev, isFull := range map[int64]bool{3 << 30: false, 3<<30 + 1: true, store.LeapSize + 1: false} {
		r := newRig(t)
		e := newEnvironment(r.config("A", "A:1").withDefaults())
		e.connect(idleLinks{})
		c, err := foundCore(e.config, codec.Founding{Cluster: "C", Voters: []codec.Voter{{ID: "A", Addr: "A:1"}}, Slots: 1})
		assert.Equal(t, nil, err)
		c.Disks().NoteInstalled(rev)
		(&running{environment: e, core: c}).leaveEpoch()
		log := r.logs["A"].String()
		assert.T(t, strings.Contains(log, "leaving the epoch"), log)
		assert.Equal(t, isFull, strings.Contains(log, "the revs of this epoch are used up"), log)
	}
}

// Moved disks count only in the next epoch, so a quorum of the voters alone is no reason to keep the present one.
func TestEpochIsNotLiveWithoutAQuorumOfDisks(t *testing.T) {
	r := committing(t)
	a := &running{environment: newEnvironment(r.config("A", "A:1").withDefaults()), core: r.cores["A"]}
	assert.T(t, a.local().IsLive)
	r.giveDisk("B", "c")
	r.giveDisk("C", "b")
	r.store("ABC", 5*time.Second)
	assert.T(t, a.core.Members().MajoritySends())
	assert.T(t, !a.local().IsLive)
}

// idleLinks is for a stage that dials, and sends nothing.
type idleLinks struct{ Links }

func (idleLinks) Want([]link.Peer) {}
