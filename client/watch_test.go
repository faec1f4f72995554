package client_test

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/wire"
)

func TestWatchContinuesAtAnotherServer(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		wait := func(p *remote, rev int64) *wire.Request {
			r := p.want(wire.Request_WAIT)
			if r.GetRev() != rev || r.GetPath() != "/w/*" {
				p.fatalf("got %v, want rev %d", r, rev)
			}
			return r
		}
		n.serve("a:1", func(p *remote) {
			p.handshake(10)
			p.handshake(10) // reports the present rev
			p.send(wait(p, 10), event(10, "/w/a", "1"))
			p.send(wait(p, 11), event(15, "/w/b", "2"))
			wait(p, 16)
		})
		n.serve("b:1", func(p *remote) {
			p.handshake(20)
			p.send(wait(p, 16), event(16, "/w/c", "3"))
			r := wait(p, 17)
			if p.want(wire.Request_CANCEL).GetOtherTag() != r.GetTag() {
				p.fatalf("cancels something else")
			}
			p.ignoreRest()
		})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var revs []int64
		var end error
		for ev, err := range n.client("a:1", "b:1").Watch(ctx, "/w/*", client.Now) {
			if end = err; err != nil {
				continue // the watch must end by itself
			}
			if revs = append(revs, ev.Rev); ev.Rev == 16 {
				go func() {
					synctest.Wait()
					cancel()
				}()
			}
		}
		assert.Equal(t, []int64{10, 15, 16}, revs)
		assert.Equal(t, context.Canceled, end)
		synctest.Wait()
	})
}

func TestWatchEndsWhenNoServerAnswers(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) { p.handshake(10); p.want(wire.Request_WAIT) })
		c := n.client("a:1")
		start := time.Now()
		for _, err := range c.Watch(t.Context(), "/**", 5) {
			assert.Equal(t, true, errors.Is(err, syscall.ECONNREFUSED))
		}
		assert.Equal(t, client.DefaultRetryFor, time.Since(start))
	})
}

func TestStoppedWatchSendsNothing(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			p.handshake(10)
			p.send(p.want(wire.Request_WAIT), event(5, "/a", ""))
			if r := p.next(); r != nil {
				p.fatalf("unexpected %v", r)
			}
		})
		c := n.client("a:1")
		for range c.Watch(t.Context(), "/**", 5) {
			break
		}
		synctest.Wait()
	})
}

// After a long time without a match, no server has the first rev of the watch in its history any
// more.
func TestIdleWatchAdvances(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			p.handshake(10)
			p.answersProbes = true
			p.want(wire.Request_WAIT)
			for rev := range int64(3) {
				newest := 5000 + rev
				p.send(p.want(wire.Request_REV), &wire.Response{Rev: &newest})
				r := p.want(wire.Request_WAIT)
				if want := []int64{10, 5001, 5002}[rev]; r.GetRev() != want || r.GetPath() != "/w/*" {
					p.fatalf("got %v, want rev %d", r, want)
				}
				cancel := p.want(wire.Request_CANCEL)
				if cancel.GetOtherTag() != r.GetTag() {
					p.fatalf("cancels something else")
				}
				p.send(r, errorResponse(wire.Response_OTHER, wire.DetailCancelled))
				p.send(cancel, &wire.Response{})
			}
		})
		n.serve("b:1", func(p *remote) {
			p.handshake(6000)
			r := p.want(wire.Request_WAIT)
			if r.GetRev() != 5003 {
				p.fatalf("got %v, want rev 5003", r)
			}
			p.send(r, event(6001, "/w/a", "1"))
			p.ignoreRest()
		})
		for ev, err := range n.client("a:1", "b:1").Watch(t.Context(), "/w/*", 10) {
			assert.Equal(t, nil, err)
			assert.Equal(t, int64(6001), ev.Rev)
			break
		}
		synctest.Wait()
	})
}

func TestIdleWatchAsksLessAndLessOften(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		var looks []time.Duration
		n.serve("a:1", func(p *remote) {
			p.handshake(10)
			p.want(wire.Request_WAIT)
			begun := time.Now()
			for r := p.next(); r != nil; r = p.next() {
				p.rev++
				switch r.GetVerb() {
				case wire.Request_WAIT:
					looks = append(looks, time.Since(begun))
					p.send(r, errorResponse(wire.Response_OTHER, wire.DetailCancelled))
				default:
					p.send(r, &wire.Response{Rev: &p.rev})
				}
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute+time.Second/2)
		defer cancel()
		_, err := n.client("a:1").Wait(ctx, "/w/*", 10)
		assert.Equal(t, context.DeadlineExceeded, err)
		synctest.Wait()
		var want []time.Duration
		for _, s := range []time.Duration{1, 3, 7, 15, 30, 45, 60} {
			want = append(want, s*time.Second)
		}
		assert.Equal(t, want, looks)
	})
}

// The client advances only if the server has cancelled the second WAIT and its rev is beyond that
// of the watch.
func TestIdleWatchAdvancesOnlyWithProof(t *testing.T) {
	for name, answer := range map[string]func(p *remote, wait, cancel *wire.Request){
		"found": func(p *remote, wait, cancel *wire.Request) {
			p.send(wait, event(20, "/w/a", "1"))
			p.send(cancel, &wire.Response{})
		},
		"too late": func(p *remote, wait, cancel *wire.Request) {
			p.send(wait, errorResponse(wire.Response_TOO_LATE, ""))
			p.send(cancel, &wire.Response{})
		},
		"too many": func(p *remote, wait, cancel *wire.Request) {
			p.send(wait, errorResponse(wire.Response_OTHER, "too many waiting requests"))
			p.send(cancel, &wire.Response{})
		},
		"no CANCEL": func(p *remote, _, cancel *wire.Request) {
			p.send(cancel, errorResponse(wire.Response_UNKNOWN_VERB, ""))
		},
		"no answer": func(*remote, *wire.Request, *wire.Request) {},
	} {
		t.Run(name, func(t *testing.T) {
			onNetwork(t, func(t *testing.T, n *network) {
				n.serve("a:1", func(p *remote) {
					p.handshake(10)
					p.answersProbes = true
					p.want(wire.Request_WAIT)
					newest := int64(5000)
					p.send(p.want(wire.Request_REV), &wire.Response{Rev: &newest})
					wait := p.want(wire.Request_WAIT)
					answer(p, wait, p.want(wire.Request_CANCEL))
				})
				n.serve("b:1", func(p *remote) {
					p.handshake(6000)
					r := p.want(wire.Request_WAIT)
					if r.GetRev() != 10 {
						p.fatalf("got %v, want rev 10", r)
					}
					p.send(r, event(20, "/w/a", "1"))
					p.ignoreRest()
				})
				for ev, err := range n.client("a:1", "b:1").Watch(t.Context(), "/w/*", 10) {
					assert.Equal(t, nil, err)
					assert.Equal(t, int64(20), ev.Rev)
					break
				}
				synctest.Wait()
			})
		})
	}
}

func TestWatchOfFutureRevKeepsIt(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			p.handshake(10)
			p.want(wire.Request_WAIT)
			newest := int64(99)
			p.send(p.want(wire.Request_REV), &wire.Response{Rev: &newest})
			p.send(p.want(wire.Request_REV), &wire.Response{Rev: &newest})
		})
		n.serve("b:1", func(p *remote) {
			p.handshake(99)
			r := p.want(wire.Request_WAIT)
			if r.GetRev() != 100 {
				p.fatalf("got %v, want rev 100", r)
			}
			p.send(r, event(100, "/w/a", "1"))
			p.ignoreRest()
		})
		for ev, err := range n.client("a:1", "b:1").Watch(t.Context(), "/w/*", 100) {
			assert.Equal(t, nil, err)
			assert.Equal(t, int64(100), ev.Rev)
			break
		}
		synctest.Wait()
	})
}

// A server that has joined recently, or installed a snapshot, has less history than others.
func TestWatchMovesToServerWithLongerHistory(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		for _, addr := range []string{"a:1", "b:1"} {
			n.serve(addr, func(p *remote) {
				p.handshake(20)
				p.send(p.want(wire.Request_WAIT), errorResponse(wire.Response_TOO_LATE, ""))
			})
		}
		n.serve("c:1", func(p *remote) {
			p.handshake(20)
			p.send(p.want(wire.Request_WAIT), event(15, "/w/a", "1"))
			p.ignoreRest()
		})
		for ev, err := range n.client("a:1", "b:1", "c:1").Watch(t.Context(), "/w/*", 15) {
			assert.Equal(t, nil, err)
			assert.Equal(t, int64(15), ev.Rev)
			break
		}
		assert.Equal(t, []string{"a:1", "b:1", "c:1"}, n.dialedAddrs())
	})
}

func TestWatchEndsWhenNoServerHasTheHistory(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		for _, addr := range []string{"a:1", "b:1"} {
			n.serve(addr, answering(wire.Request_WAIT, errorResponse(wire.Response_TOO_LATE, "")))
		}
		for _, err := range n.client("a:1", "b:1").Watch(t.Context(), "/w/*", 5) {
			assert.Equal(t, true, errors.Is(err, client.ErrTooLate))
		}
		assert.Equal(t, []string{"a:1", "b:1"}, n.dialedAddrs())
	})
}

func TestWatchCanBeRangedOverAgain(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			p.handshake(10)
			for r := p.next(); r != nil; r = p.next() {
				p.send(r, event(r.GetRev(), "/a", ""))
			}
		})
		watch := n.client("a:1").Watch(t.Context(), "/**", 5)
		for range 2 {
			var revs []int64
			for ev, err := range watch {
				assert.Equal(t, nil, err)
				if revs = append(revs, ev.Rev); len(revs) == 2 {
					break
				}
			}
			assert.Equal(t, []int64{5, 6}, revs)
		}
	})
}
