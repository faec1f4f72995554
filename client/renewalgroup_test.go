package client_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/wire"
)

// All times in this file are on the fake clock.

func (cl *cluster) openMany(c *client.Client, n int) (sessions []*client.Session) {
	for range n {
		sessions = append(sessions, cl.open(c))
	}
	return sessions
}

func wantAlive(t *testing.T, sessions ...*client.Session) {
	t.Helper()
	for k, s := range sessions {
		assert.Equal(t, nil, context.Cause(s.Context()), k)
	}
}

// renewalSizes returns how many RENEW requests have named each number of sessions.
func (cl *cluster) renewalSizes() map[int]int {
	sizes := map[int]int{}
	for _, r := range cl.requests(wire.Request_RENEW) {
		sizes[1+len(strings.Fields(r.GetMoreSessions()))]++
	}
	return sizes
}

// awaitShared sets what becomes of the requests that renew several sessions, and waits for the first of them.
func (cl *cluster) awaitShared(f fate) {
	seen := make(chan struct{}, 1000)
	cl.decide(func(_ string, r *wire.Request) fate {
		if r.MoreSessions == nil {
			return fate{}
		}
		seen <- struct{}{}
		return f
	})
	<-seen
}

func TestSessionsOfOneClientAreRenewedTogether(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		c := cl.connect()
		sessions := cl.openMany(c, ctl.MaxRenewed)
		for range 5 {
			time.Sleep(700 * time.Millisecond)
			sessions = append(sessions, cl.open(c))
		}
		long, err := c.OpenSession(t.Context(), client.SessionConfig{TTL: 20 * time.Second})
		assert.Equal(t, nil, err)
		cl.forget()
		time.Sleep(time.Minute)
		wantAlive(t, append(sessions, long)...)
		assert.Equal(t, map[int]int{ctl.MaxRenewed: 20, 5: 20, 1: 10}, cl.renewalSizes())
	})
}

func TestOlderServerRenewsEachSessionAlone(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		cl.interfere(func(cl *cluster) { cl.isOld = true })
		sessions := cl.openMany(cl.connect(), 3)
		time.Sleep(time.Minute + time.Millisecond)
		wantAlive(t, sessions...)
		assert.Equal(t, map[int]int{3: 20, 1: 40}, cl.renewalSizes())
	})
}

func TestEndedSessionDoesNotEndTheOthers(t *testing.T) {
	for ended := range 2 {
		onCluster(t, func(t *testing.T, cl *cluster) {
			sessions := cl.openMany(cl.connect(), 3)
			cl.interfere(func(cl *cluster) { cl.end(sessions[ended].ID()) })
			time.Sleep(time.Minute + time.Millisecond)
			wantErr(t, context.Cause(sessions[ended].Context()), client.ErrNoSession)
			wantAlive(t, sessions[1-ended], sessions[2])
			assert.Equal(t, map[int]int{3: 1, 1: 3, 2: 19}, cl.renewalSizes())
		})
	}
}

func TestSessionsAskAnotherServerAsSoonAsOneSessionDoes(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		sessions := cl.openMany(cl.connect(), 3)
		cl.decide(func(addr string, r *wire.Request) fate {
			return fate{ignored: addr == "a:1" && r.GetVerb() == wire.Request_RENEW}
		})
		time.Sleep(time.Minute)
		wantAlive(t, sessions...)
		renewals := cl.requests(wire.Request_RENEW)
		for _, r := range renewals {
			if r.addr != "a:1" {
				assert.Equal(t, 2250*time.Millisecond, r.at.Sub(renewals[0].at))
				return
			}
		}
		t.Fatal("no other server was asked")
	})
}

// The requests for single sessions get no answer at all.
func TestLateAnswerRenewsAllSessions(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		sessions := cl.openMany(cl.connect(), 3)
		cl.awaitShared(fate{delay: 3 * time.Second})
		cl.decide(func(_ string, r *wire.Request) fate { return fate{ignored: r.GetVerb() == wire.Request_RENEW} })
		time.Sleep(4 * time.Second)
		for _, s := range sessions {
			assert.Equal(t, 5*time.Second, s.Remaining())
		}
	})
}

func TestClosedSessionGetsNoTimeFromALateAnswer(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		sessions := cl.openMany(cl.connect(), 2)
		cl.awaitShared(fate{delay: time.Second})
		cl.decideFirst(wire.Request_END, func() fate { return fate{response: &wire.Response{}} }) // so that the renewal succeeds
		assert.Equal(t, nil, sessions[0].Close(t.Context()))
		time.Sleep(1500 * time.Millisecond)
		assert.Equal(t, time.Duration(0), sessions[0].Remaining())
		assert.Equal(t, 7500*time.Millisecond, sessions[1].Remaining())
	})
}

// Others would wait for the locks of these sessions for another ttl.
func TestLostSessionsAreNotRenewed(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		sessions := cl.openMany(cl.connect(), 2)
		time.Sleep(3500 * time.Millisecond)
		cl.decide(func(string, *wire.Request) fate { return fate{hangUp: true, ignored: true} })
		<-sessions[0].Context().Done()
		time.Sleep(time.Millisecond)
		cl.decide(nil)
		cl.forget()
		time.Sleep(time.Minute)
		assert.Equal(t, map[int]int{}, cl.renewalSizes())
	})
}

func TestSessionAfterAllOthersHaveEnded(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		c := cl.connect()
		assert.Equal(t, nil, cl.open(c).Close(t.Context()))
		time.Sleep(time.Minute)
		s := cl.open(c)
		time.Sleep(time.Minute)
		wantAlive(t, s)
	})
}

// stallRepeatedly lets all servers answer only during the last part of each period.
func (cl *cluster) stallRepeatedly(stall, period time.Duration) {
	begin := time.Now()
	cl.decide(func(string, *wire.Request) fate { return fate{delay: max(stall-time.Since(begin)%period, 0)} })
}

// After a late answer, the client waited for its next turn, and the granted time ended during the next stall.
func TestSessionsSurviveRepeatedStalls(t *testing.T) {
	for _, count := range []int{1, 3} {
		for _, gap := range []time.Duration{100 * time.Millisecond, 400 * time.Millisecond, 1300 * time.Millisecond} {
			onCluster(t, func(t *testing.T, cl *cluster) {
				const stall = 4 * time.Second
				sessions := cl.openMany(cl.connect(), count)
				cl.stallRepeatedly(stall, stall+gap)
				time.Sleep(3 * time.Minute)
				wantAlive(t, sessions...)
			})
		}
	}
}

// Answers that are slow, but not late, add no renewal. Nor does a stall, once it is over.
func TestIdleSessionIsRenewedOncePerInterval(t *testing.T) {
	for _, delay := range []time.Duration{0, 2 * time.Second} {
		onCluster(t, func(t *testing.T, cl *cluster) {
			s := cl.open(cl.connect())
			cl.stallRepeatedly(4*time.Second, 4400*time.Millisecond)
			time.Sleep(time.Minute)
			cl.decide(nil)
			time.Sleep(time.Minute + time.Millisecond)
			cl.decide(func(_ string, r *wire.Request) fate {
				if r.GetVerb() == wire.Request_RENEW {
					return fate{delay: delay}
				}
				return fate{}
			})
			cl.forget()
			time.Sleep(time.Minute)
			wantAlive(t, s)
			assert.Equal(t, map[int]int{1: 20}, cl.renewalSizes(), delay)
		})
	}
}
