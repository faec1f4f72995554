package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/wire"
)

// The responses to a WATCH.

func flagged(a *wire.Response, flag int32) *wire.Response {
	*a.Flags |= flag
	return a
}

func position(rev int64) *wire.Response {
	return &wire.Response{Rev: &rev, Flags: ptr(wire.FlagPosition)}
}

func stateFile(rev int64, path string) *wire.Response {
	return flagged(event(rev, path, path), wire.FlagState)
}

// watching returns a script: a handshake at seen, a WATCH from rev on, or without a rev if that is 0, and the responses. Then
// the server ends the connection.
func watching(seen, rev int64, responses ...*wire.Response) func(*remote) {
	return func(p *remote) { p.watch(seen, rev, responses...) }
}

func (p *remote) watch(seen, rev int64, responses ...*wire.Response) *wire.Request {
	p.knowsWatch = true
	p.handshake(seen)
	return p.respondToWatch(rev, responses...)
}

func (p *remote) respondToWatch(rev int64, responses ...*wire.Response) *wire.Request {
	r := p.want(wire.Request_WATCH)
	if r.GetPath() != "/w/*" || r.GetRev() != rev || (r.Rev == nil) != (rev == 0) {
		p.fatalf("got %v, want rev %d", r, rev)
	}
	for _, a := range responses {
		p.send(r, a)
	}
	return r
}

// expectCancel expects the CANCEL of r.
func (p *remote) expectCancel(r *wire.Request) {
	if p.want(wire.Request_CANCEL).GetOtherTag() != r.GetTag() {
		p.fatalf("cancels something else")
	}
}

// textOf describes an event: its rev, a plus sign if More is set, an s for a file of the state or an e for its end, and the session.
func textOf(ev client.Event) string {
	text := fmt.Sprint(ev.Rev)
	if ev.More {
		text += "+"
	}
	if ev.IsState() {
		text += "s"
	}
	if ev.IsStateEnd() {
		text += "e"
	}
	return text + ev.Session
}

// follow returns the first events, and the error that ends them if there is one.
func follow(events func(func(client.Event, error) bool), n int) (string, error) {
	var all []string
	for ev, err := range events {
		if err != nil {
			return strings.Join(all, " "), err
		}
		if all = append(all, textOf(ev)); len(all) == n {
			break
		}
	}
	return strings.Join(all, " "), nil
}

func TestWatchIsOneRequest(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			p.expectCancel(p.watch(20, 11, event(12, "/w/a", "x"), flagged(event(13, "/w/a", "y"), 1<<20), position(14),
				&wire.Response{Rev: ptr[int64](15), Flags: ptr[int32](1 << 20)}, event(16, "/w/b", "")))
			p.ignoreRest()
		})
		got, err := follow(n.client("a:1").Watch(t.Context(), "/w/*", 11), 3)
		assert.Equal(t, []any{"12 13 16", nil}, []any{got, err})
		synctest.Wait()
	})
}

// All events that have come are one block, without the positions between them.
func TestWatchBlocks(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			r := p.watch(20, 11, event(12, "/w/a", "first"), event(13, "/w/b", ""), position(14), flagged(event(15, "/w/c", "third"), wire.FlagMore))
			assert.Equal(t, int32(50), r.GetDelay())
		})
		n.serve("b:1", watching(20, 16, position(20), event(21, "/w/a", "last")))
		var blocks []string
		for events, err := range n.client("a:1", "b:1").WatchBlocks(t.Context(), "/w/*", 11, 50*time.Millisecond) {
			assert.Equal(t, nil, err)
			var all []string
			for _, ev := range events {
				all = append(all, textOf(ev)+"="+string(ev.Body))
			}
			if blocks = append(blocks, strings.Join(all, " ")); events[len(events)-1].Rev == 21 {
				break
			}
			synctest.Wait() // until all that the server has sent is one block
		}
		assert.Equal(t, "12=first 13= 15+=third 21=last", strings.Join(blocks, " "))
		assert.T(t, len(blocks) <= 3, blocks)
	})
}

// Without positions, a watch for which nothing happens could not go on at another server.
func TestWatchGoesOnFromThePosition(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", watching(10, 11, event(12, "/w/a", ""), position(5000)))
		n.serve("b:1", watching(6000, 5001, position(6000), event(6001, "/w/a", "")))
		n.serve("c:1", watching(7000, 6002, event(7001, "/w/a", "")))
		got, err := follow(n.client("a:1", "b:1", "c:1").Watch(t.Context(), "/w/*", 11), 3)
		assert.Equal(t, []any{"12 6001 7001", nil}, []any{got, err})
	})
}

// The server is lost in the middle of a transaction. The program sees each of its events once, and its end.
func TestTransactionFromTwoServers(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", watching(10, 11, flagged(event(12, "/w/a", ""), wire.FlagMore), flagged(event(14, "/w/b", ""), wire.FlagMore)))
		n.serve("b:1", watching(20, 15, flagged(event(15, "/w/c", ""), wire.FlagMore), event(17, "/w/d", ""), event(18, "/w/d", "")))
		got, err := follow(n.client("a:1", "b:1").Watch(t.Context(), "/w/*", 11), 5)
		assert.Equal(t, []any{"12+ 14+ 15+ 17 18", nil}, []any{got, err})
	})
}

func TestWatchAmongServersOfTwoReleases(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", watching(20, 11, event(12, "/w/a", "")))
		n.serve("b:1", func(p *remote) {
			p.handshake(20)
			for _, rev := range []int64{13, 14} {
				r := p.want(wire.Request_WAIT)
				assert.Equal(t, rev, r.GetRev())
				p.send(r, event(rev, "/w/a", ""))
			}
			p.want(wire.Request_WAIT)
		})
		n.serve("c:1", func(p *remote) {
			p.knowsWatch = true
			p.handshake(20)
			r := p.want(wire.Request_WAIT) // the last one again
			assert.Equal(t, int64(15), r.GetRev())
			p.send(r, event(15, "/w/a", ""))
			p.respondToWatch(16, event(16, "/w/a", ""), event(17, "/w/a", ""))
		})
		got, err := follow(n.client("a:1", "b:1", "c:1").Watch(t.Context(), "/w/*", 11), 6)
		assert.Equal(t, []any{"12 13 14 15 16 17", nil}, []any{got, err})
	})
}

func TestWatchMovesAfterTooLate(t *testing.T) {
	tooLate := func() *wire.Response { return errorResponse(wire.Response_TOO_LATE, "") }
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", watching(20, 11, tooLate()))
		n.serve("b:1", watching(20, 11, event(12, "/w/a", ""), tooLate()))
		n.serve("c:1", watching(20, 13, tooLate()))
		n.serve("a:1", watching(20, 13, tooLate()))
		got, err := follow(n.client("a:1", "b:1", "c:1").Watch(t.Context(), "/w/*", 11), 9)
		wantErr(t, err, client.ErrTooLate)
		assert.T(t, !errors.Is(err, client.ErrNewCluster))
		assert.Equal(t, "12", got)
		assert.Equal(t, []string{"a:1", "b:1", "c:1", "a:1"}, n.dialedAddrs())
	})
}

func TestWatchAcrossAnEscape(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			p.watch(10, 11, position(jump), event(jump+1, "/w/a", ""))
			p.send(p.read(), file(jump+5, "ESCAPED")) // the client asks for the cluster again
		}, inCluster("ESCAPED", watching(jump+7, jump+2, event(jump+8, "/w/a", ""))))
		got, err := follow(n.client("a:1").Watch(t.Context(), "/w/*", 11), 2)
		assert.Equal(t, []any{fmt.Sprint(jump+1, jump+8), nil}, []any{got, err})
	})
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", watching(10, 11, event(12, "/w/a", "")))
		n.serve("b:1", inCluster("ESCAPED", watching(jump+5, 13, errorResponse(wire.Response_TOO_LATE, ""))))
		got, err := follow(n.client("a:1", "b:1").Watch(t.Context(), "/w/*", 11), 9)
		wantErr(t, err, client.ErrTooLate, client.ErrNewCluster)
		assert.Equal(t, "12", got)
	})
}

func TestWatchErrors(t *testing.T) {
	for _, v := range []struct {
		answer *wire.Response
		want   error
	}{
		{errorResponse(wire.Response_OTHER, wire.DetailBadGlob+"/w/*"), client.ErrBadGlob},
		{errorResponse(wire.Response_OTHER, wire.DetailPermission), client.ErrPermission},
	} {
		for _, rev := range []int64{0, 11} {
			onNetwork(t, func(t *testing.T, n *network) {
				n.serve("a:1", watching(20, rev, v.answer))
				c := n.client("a:1")
				events := c.WatchState(t.Context(), "/w/*")
				if rev > 0 {
					events = c.Watch(t.Context(), "/w/*", rev)
				}
				got, err := follow(events, 9)
				wantErr(t, err, v.want)
				assert.Equal(t, "", got)
			})
		}
	}
}

func TestWatchEndsWithItsContext(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			p.expectCancel(p.watch(20, 11, event(12, "/w/a", ""), event(13, "/w/a", "")))
			p.ignoreRest()
		})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var got []string
		for ev, err := range n.client("a:1").Watch(ctx, "/w/*", 11) {
			got = append(got, fmt.Sprint(ev.Rev, err))
			cancel()
		}
		assert.Equal(t, []string{"12 <nil>", "0 context canceled"}, got)
		synctest.Wait()
	})
}

func TestWatchState(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", watching(20, 0, stateFile(5, "/w/a"), stateFile(9, "/w/b"), position(20), event(21, "/w/a", "")))
		n.serve("b:1", watching(30, 22, event(22, "/w/a", "")))
		got, err := follow(n.client("a:1", "b:1").WatchState(t.Context(), "/w/*"), 5)
		assert.Equal(t, []any{"5s 9s 20e 21 22", nil}, []any{got, err})
	})
}

// The rev of the state comes after its files. So if the server is lost before that, the program sees only the next one.
func TestLostStateIsSentAgain(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", watching(20, 0, stateFile(5, "/w/a"), stateFile(9, "/w/b")))
		n.serve("b:1", watching(30, 0, stateFile(5, "/w/a"), stateFile(25, "/w/c"), position(30)))
		got, err := follow(n.client("a:1", "b:1").WatchState(t.Context(), "/w/*"), 3)
		assert.Equal(t, []any{"5s 25s 30e", nil}, []any{got, err})
	})
}

// list answers REV and WALKs with these files.
func (p *remote) list(rev int64, files ...*wire.Response) (other *wire.Request) {
	for r := p.next(); r != nil; r = p.next() {
		switch {
		case r.GetVerb() == wire.Request_REV:
			p.send(r, &wire.Response{Rev: &rev})
		case r.GetVerb() != wire.Request_WALK:
			return r
		case r.GetRev() != rev:
			p.fatalf("got %v, want rev %d", r, rev)
		case int(r.GetOffset()) < len(files):
			p.send(r, files[r.GetOffset()])
		default:
			p.send(r, errorResponse(wire.Response_RANGE, ""))
		}
	}
	return nil
}

func TestWatchStateAtAServerWithoutWatch(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			p.handshake(20)
			r := p.list(20, event(5, "/w/a", ""), event(9, "/w/b", ""))
			assert.Equal(t, []any{wire.Request_WAIT, int64(21)}, []any{r.GetVerb(), r.GetRev()})
			p.send(r, event(23, "/w/a", ""))
			p.ignoreRest()
		})
		got, err := follow(n.client("a:1").WatchState(t.Context(), "/w/*"), 4)
		assert.Equal(t, []any{"5s 9s 20e 23", nil}, []any{got, err})
	})
}

// A large state is not received as a whole, but listed. The events meanwhile are received already.
func TestWatchOfALargeState(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			large := make([]byte, 1<<20)
			r := p.watch(20, 0)
			for i := range 9 {
				a := stateFile(int64(i+1), fmt.Sprint("/w/", i))
				a.Value = large
				p.send(r, a)
			}
			p.expectCancel(r)
			rev := int64(21)
			p.send(p.want(wire.Request_REV), &wire.Response{Rev: &rev})
			p.respondToWatch(22, event(22, "/w/a", ""))
			bound := event(9, "/w/b", "")
			bound.Session = ptr("S")
			p.list(21, event(5, "/w/a", ""), bound)
			p.ignoreRest()
		})
		got, err := follow(n.client("a:1").WatchState(t.Context(), "/w/*"), 4)
		assert.Equal(t, []any{"5s 9sS 21e 22", nil}, []any{got, err})
	})
}

// While the program does not take events, the client collects 8 MiB of them. Then it goes on from the next one.
func TestWatchOfASlowProgram(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			r := p.watch(20, 11)
			for rev := int64(11); rev < 31; rev++ {
				a := event(rev, "/w/a", "")
				a.Value = make([]byte, 1<<20)
				p.send(r, a)
			}
			p.expectCancel(r)
			p.send(r, errorResponse(wire.Response_OTHER, wire.DetailCancelled))
			r = p.want(wire.Request_WATCH)
			for rev := r.GetRev(); rev < 31; rev++ {
				p.send(r, event(rev, "/w/a", ""))
			}
			p.ignoreRest()
		})
		var revs, want []int64
		for ev, err := range n.client("a:1").Watch(t.Context(), "/w/*", 11) {
			synctest.Wait() // until the server can send no more
			assert.Equal(t, nil, err)
			if revs = append(revs, ev.Rev); ev.Rev == 30 {
				break
			}
		}
		for rev := int64(11); rev < 31; rev++ {
			want = append(want, rev)
		}
		assert.Equal(t, want, revs)
	})
}

// All watches of a connection go on at the next server when a write needs one that is a voter.
func TestWatchesMoveWithAWrite(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			p.watch(20, 11, event(12, "/w/a", ""))
			p.send(p.want(wire.Request_SET), errorResponse(wire.Response_READONLY, ""))
			p.ignoreRest()
		})
		n.serve("b:1", func(p *remote) {
			p.knowsWatch = true
			p.handshake(20)
			for range 2 {
				switch r := p.want(wire.Request_WATCH, wire.Request_SET); r.GetVerb() {
				case wire.Request_SET:
					p.send(r, &wire.Response{Rev: ptr[int64](21)})
				default:
					assert.Equal(t, int64(13), r.GetRev())
					p.send(r, event(21, "/w/a", ""))
				}
			}
			p.ignoreRest()
		})
		c := n.client("a:1", "b:1")
		var revs []int64
		for ev, err := range c.Watch(t.Context(), "/w/*", 11) {
			assert.Equal(t, nil, err)
			if revs = append(revs, ev.Rev); len(revs) == 2 {
				break
			}
			assert.Equal(t, nil, set(client.Clobber)(t.Context(), c))
		}
		assert.Equal(t, true, slices.Equal([]int64{12, 21}, revs))
	})
}
