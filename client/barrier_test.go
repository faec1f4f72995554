package client_test

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/health"
	"github.com/ha/doozerd/internal/wire"
)

// A barrierServer is a fake server at rev 5 that reaches rev 9 by a barrier. Its sleeps are on the fake clock.
type barrierServer struct {
	name      string
	condition health.Condition
	delay     time.Duration     // of the barrier; negative: it never passes
	refusal   wire.Response_Err // of the barrier
	diesAtGet bool
}

func (s barrierServer) serve(p *remote) {
	p.rev = 5
	for r := p.next(); r != nil; r = p.next() {
		switch verb := r.GetVerb(); {
		case verb == wire.Request_REV:
			p.send(r, &wire.Response{Rev: &p.rev, Flags: new(int32(s.condition))})
		case verb == wire.Request_GET && s.diesAtGet:
			return
		case verb != wire.Request_LATEST:
			p.send(r, file(p.rev, s.name))
		case s.condition != health.Working && r.GetWorking():
			p.send(r, errorResponse(wire.Response_OTHER, wire.DetailNotWorking+s.condition.String()))
		case s.refusal != 0:
			p.send(r, errorResponse(s.refusal, ""))
		case s.delay >= 0:
			time.Sleep(s.delay)
			p.rev = 9
			p.send(r, errorResponse(wire.Response_ISDIR, ""))
		}
	}
}

func TestBarrierChoosesTheServer(t *testing.T) {
	const ms = time.Millisecond
	works, stuck, alone := barrierServer{}, barrierServer{delay: -1}, barrierServer{condition: health.NoQuorum}
	notWorking := &client.Error{Code: client.Other, Detail: wire.DetailNotWorking + health.NoQuorum.String()}
	for name, c := range map[string]struct {
		a, b   barrierServer
		server string
		took   time.Duration
		err    error
	}{
		"the first passes":            {works, works, "a", 0, nil},
		"the first is stuck":          {stuck, works, "b", 250 * ms, nil},
		"the first has no quorum":     {alone, works, "b", 0, nil},
		"the one with quorum is slow": {alone, barrierServer{delay: 900 * ms}, "b", 900 * ms, nil},
		"all are stuck":               {stuck, stuck, "", time.Second, os.ErrDeadlineExceeded},
		"one may still have a quorum": {alone, stuck, "b", time.Second, os.ErrDeadlineExceeded},
		"none has a quorum":           {alone, alone, "a", 0, notWorking},
		"an old observer":             {barrierServer{refusal: wire.Response_READONLY}, works, "b", 0, nil},
		"servers of 2011":             {barrierServer{refusal: wire.Response_UNKNOWN_VERB}, works, "a", 0, client.ErrUnknownVerb},
	} {
		runOnNetwork(t, name, func(t *testing.T, n *network) {
			c.a.name, c.b.name = "a", "b"
			n.serve("a:1", c.a.serve)
			n.serve("b:1", c.b.serve)
			config := n.config("a:1", "b:1")
			config.BarrierTimeout = time.Second
			begun := time.Now()
			cl := n.dial(config)
			body, _, err := cl.Get(t.Context(), "/x", client.Now)
			assert.Equal(t, []any{nil, c.took}, []any{err, time.Since(begun)})
			assert.T(t, c.server == "" || c.server == string(body), string(body))
			got := cl.BarrierErr()
			assert.T(t, errors.Is(got, c.err) || (got != nil && c.err != nil && got.Error() == c.err.Error()), got)
		})
	}
}

func TestBarrierHoldsForTheNextServer(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", barrierServer{diesAtGet: true}.serve)
		n.serve("b:1", barrierServer{}.serve)
		config := n.config("a:1", "b:1")
		config.BarrierTimeout = time.Second
		_, rev, err := n.dial(config).Get(t.Context(), "/x", client.Now)
		assert.Equal(t, []any{int64(9), nil}, []any{rev, err})
	})
}
