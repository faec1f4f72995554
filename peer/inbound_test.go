package peer

import (
	"log/slog"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/link"
)

// A loneHost is a process that has only its own address in its list.
type loneHost struct {
	*Stepper
	LinkEvents
	t   *testing.T
	now time.Duration
}

func startLoneHost(t *testing.T) *loneHost {
	c := Config{ID: "new", Addr: "host1:1", Attach: []string{"host1:1"}, Logger: slog.New(slog.DiscardHandler)}
	s, err := NewStepper(c, Surroundings{Links: noLinks{}, NewID: codec.NewID}, 0, nil)
	assert.Equal(t, nil, err)
	return &loneHost{Stepper: s, LinkEvents: s.LinkEvents(func(handle func()) { handle() }), t: t}
}

// nextCluster returns the id of the next cluster that the process joins or founds.
func (h *loneHost) nextCluster() string {
	before := h.Core()
	for end := h.now + time.Minute; h.Core() == nil || h.Core() == before; h.Flush() {
		assert.T(h.t, h.now < end, "no cluster")
		h.now += 10 * time.Millisecond
		h.Tick(h.now)
	}
	return h.FrameCluster()
}

var (
	leavingMember = link.Remote{ID: "leaves", Addr: "host2:1", Cluster: "old"}
	stayingMember = link.Remote{ID: "stays", Addr: "host3:1", Cluster: "old"}
)

// A member dials a host only once while their link lasts. The host must not forget the member when a join through another member fails,
// or it founds a second cluster.
func TestMemberIsRememberedAfterFailedJoin(t *testing.T) {
	for _, dialsDuringJoin := range []bool{true, false} {
		h := startLoneHost(t)
		h.Inbound(leavingMember)
		if !dialsDuringJoin {
			h.Inbound(stayingMember)
		}
		assert.Equal(t, "old", h.nextCluster())
		first := h.Core().Fetcher().Seeds()[0]
		if dialsDuringJoin {
			h.Inbound(stayingMember)
		}
		h.Lost(first)
		assert.Equal(t, "old", h.nextCluster(), dialsDuringJoin)
		assert.NotEqual(t, first, h.Core().Fetcher().Seeds()[0])
	}
}

// A member that has ended, or that has sent no data, does not prevent a new cluster.
func TestEndedMembersAreForgottenAfterFailedJoin(t *testing.T) {
	h := startLoneHost(t)
	h.Inbound(leavingMember) // its host fails without closing the link
	assert.Equal(t, "old", h.nextCluster())
	h.Inbound(stayingMember)
	h.Lost(stayingMember.ID)
	assert.NotEqual(t, "old", h.nextCluster())
}
