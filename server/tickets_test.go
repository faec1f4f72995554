package server

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// A ticketNode applies envelopes, and can be raised to level 4.
type ticketNode struct {
	*fakeNode
	srv      *Server
	isRaised atomic.Bool
	outcome  backend.Outcome
	asked    chan backend.Copy
}

func (n *ticketNode) TakesTickets() bool { return n.isRaised.Load() }

func (n *ticketNode) Propose(ctx context.Context, m store.Mutation, done func(store.Event, error)) error {
	return n.decide(ctx, func() { done(n.store.Apply(m.Append(access.EnvelopeOf(ctx).Append(nil))), nil) })
}

func (n *ticketNode) Outcome(of backend.Copy, done func(backend.Outcome, error)) {
	n.asked <- of
	done(n.outcome, nil)
}

const ticketSecret = "the secret of the administrator"

// newTicketRig returns a node at rev 1, and a client that has told its id.
func newTicketRig(t *testing.T, isRaised bool) (*ticketNode, *testClient) {
	n := &ticketNode{asked: make(chan backend.Copy, 1)}
	n.isRaised.Store(isRaised)
	r := newRig(t, func(c *Config) { n.fakeNode, c.Node = c.Node.(*fakeNode), n })
	n.srv = r.srv
	n.set("/first", "")
	c := r.dial()
	offer := c.call(req(wire.Request_REV, withID))
	assert.Equal(t, map[bool]string{true: store.AdminName}[isRaised], offer.GetFence())
	return n, c
}

func withID(r *wire.Request) { r.Client = ptr[uint64](77) }

func asCopy(fence string, seq int32, since int64) func(*wire.Request) {
	return func(r *wire.Request) { r.Fence, r.Seq, r.Since = &fence, &seq, &since }
}

func setOf(path string, more ...func(*wire.Request)) *wire.Request {
	return req(wire.Request_SET, append(more, withPath(path), withRev(store.Clobber))...)
}

func voidAt(rev int64, fence string) *wire.Response {
	r := failsOther(wire.DetailVoid)
	r.Rev, r.Fence = &rev, &fence
	return r
}

func TestCopyCarriesItsTicketToTheStore(t *testing.T) {
	n, c := newTicketRig(t, true)
	assert.Equal(t, int64(2), c.call(setOf("/a", asCopy("admin", 5, 1))).GetRev())
	assert.Equal(t, int64(3), c.call(req(wire.Request_DEL, withPath("/a"), withRev(2), asCopy("admin", 6, 2))).GetRev())
	assert.Equal(t, int64(2), n.store.Receipt("admin", 77, store.Ticket{Seq: 5, Since: 1}, 3))

	n.store.Apply(store.MoveFence("admin", 3))
	c.roundTrip(setOf("/a", asCopy("admin", 7, 3)), voidAt(4, "admin"))
}

func TestCopyNeedsTheRightFenceAndAPastRev(t *testing.T) {
	n, c := newTicketRig(t, true)
	c.roundTrip(setOf("/a", asCopy("somebody", 1, 1)), voidAt(1, "admin"))
	c.roundTrip(setOf("/a", asCopy("admin", 1, 2)), voidAt(1, "admin"))
	for _, bad := range []*wire.Request{
		setOf("/a", asCopy("admin", 0, 1)), setOf("/a", asCopy("admin", -1, 1)), setOf("/a", asCopy("admin", 1, -1)),
		setOf("/a", asCopy("", 1, 1)), setOf("/ctl/node/A/applied", asCopy("admin", 1, 1)),
	} {
		c.roundTrip(bad, failsOther(badTicket.detail), bad)
	}
	assert.Equal(t, int64(1), n.store.Snapshot().Rev())
}

func TestClientLearnsOfTheRaiseByItsNextWrite(t *testing.T) {
	n, c := newTicketRig(t, false)
	assert.Equal(t, int64(2), c.call(setOf("/a")).GetRev())
	assert.Equal(t, uint64(0), n.store.Last().Author.Client) // journals below level 4 have no ids

	n.isRaised.Store(true)
	c.roundTrip(setOf("/a"), voidAt(2, "admin"))
	assert.Equal(t, int64(3), c.call(setOf("/a", func(r *wire.Request) { r.Fence = ptr("admin") })).GetRev())
	assert.Equal(t, []any{uint64(77), int32(store.NoTicket)}, []any{n.store.Last().Author.Client, n.store.Last().Seq})
	assert.Equal(t, uint64(1), n.srv.Stats().Unticketed)
}

func TestOutcomeAnswers(t *testing.T) {
	n, c := newTicketRig(t, true)
	tooLate := func(rev int64, ttl int32) *wire.Response {
		r := fails(wire.Response_TOO_LATE)
		r.Rev, r.Ttl = &rev, &ttl
		return r
	}
	for outcome, want := range map[backend.Outcome]*wire.Response{
		{Rev: 5, IsCertain: true, Now: 9}:      {Tag: ptr[int32](1), Flags: ptr[int32](wire.FlagSet), Rev: ptr[int64](5), Since: ptr[int64](9)},
		{IsCertain: true, Now: 9}:              {Tag: ptr[int32](1), Rev: ptr[int64](9)},
		{Now: 9, ReceiptsFor: time.Second}:     tooLate(9, 1000),
		{Now: 9, ReceiptsFor: 1e4 * time.Hour}: tooLate(9, 1<<31-1),
	} {
		n.outcome = outcome
		c.roundTrip(req(wire.Request_OUTCOME, asCopy("admin", 3, 1)), want, outcome)
		assert.Equal(t, backend.Copy{Fence: "admin", Client: 77, Ticket: store.Ticket{Seq: 3, Since: 1}}, <-n.asked)
	}
	c.roundTrip(req(wire.Request_OUTCOME, asCopy("another-user", 3, 1)), tooLate(1, 0))
	assert.Equal(t, 0, len(n.asked))
}

// Its client may have asked for the outcome at another node meanwhile.
func TestNodeRepeatsNoCopyAfterARevoke(t *testing.T) { synctest.Test(t, revokeDuringACopy) }

func revokeDuringACopy(t *testing.T) {
	n := &ticketNode{}
	n.isRaised.Store(true)
	r := newRig(t, func(c *Config) { n.fakeNode, c.Node, c.RWSecret = c.Node.(*fakeNode), n, ticketSecret })
	u := access.User{Stamp: "FIRST", Name: "app", Rules: []access.Rule{{Path: "/app", Read: true, Write: true}}}
	token := u.NewToken()
	n.set(access.UserPath("app"), string(u.Marshal()))
	c := r.pipe()
	c.call(req(wire.Request_ACCESS, withValue(token)))
	assert.Equal(t, "app", c.call(req(wire.Request_REV, withID)).GetFence())

	n.mu.Lock()
	n.hold = true
	n.mu.Unlock()
	c.send(setOf("/app/a", asCopy("app", 1, 1)))
	synctest.Wait()
	assert.Equal(t, 1, n.heldCount())
	u.Stamp = "SECOND" // as after the loss of another right
	n.set(access.UserPath("app"), string(u.Marshal()))
	n.release()
	assert.Equal(t, wire.DetailVoid, c.receive().GetErrDetail())
	rev, _ := n.store.Snapshot().Stat("/app/a")
	assert.Equal(t, store.Missing, rev)
}
