package client_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// lock returns the lock at /lock.
func lock(t *testing.T, s *client.Session) *client.Lock {
	t.Helper()
	l, err := s.Lock(t.Context(), "/lock")
	assert.Equal(t, nil, err)
	return l
}

func TestLock(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		s, other := cl.open(cl.connect()), cl.open(cl.connect())
		l, err := s.Lock(t.Context(), "/lock")
		assert.Equal(t, nil, err)
		assert.Equal(t, "/lock", l.Path())
		assert.Equal(t, boundFile{l.Token(), "test", s.ID()}, cl.fileAt("/lock"))
		for _, s := range []*client.Session{s, other} {
			assert.Equal(t, client.ErrLocked, errorOf(s.TryLock(t.Context(), "/lock")))
		}
		assert.Equal(t, nil, l.Unlock(t.Context()))
		assert.Equal(t, nil, l.Unlock(t.Context()))
		assert.Equal(t, context.Canceled, context.Cause(l.Context()))
		assert.Equal(t, "", cl.paths())

		again, err := other.TryElect(t.Context(), "/lock", []byte("10.0.0.5:3306"))
		assert.Equal(t, nil, err)
		assert.T(t, again.Token() > l.Token())
		assert.Equal(t, boundFile{again.Token(), "10.0.0.5:3306", other.ID()}, cl.fileAt("/lock"))
		assert.Equal(t, nil, l.Unlock(t.Context())) // this lock was given back long ago
		assert.Equal(t, nil, again.Context().Err())
	})
}

func TestLockAtBadPath(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		cl.interfere(func(cl *cluster) { cl.set("/dir/file", "", "") })
		s := cl.open(cl.connect())
		wantErr(t, errorOf(s.Lock(t.Context(), "/dir")), client.ErrIsDir)
		wantErr(t, errorOf(s.TryLock(t.Context(), "/dir")), client.ErrIsDir)
		cl.forget()
		for _, path := range []string{"", "lock", "/a//b", "/" + strings.Repeat("x", store.MaxPath-1)} {
			wantErr(t, errorOf(s.Lock(t.Context(), path)), client.ErrBadPath)
		}
		assert.Equal(t, 0, cl.forget())
	})
}

// A line of clients, in which each waits for the lock.
type line struct {
	cl       *cluster
	sessions []*client.Session
	cancels  []context.CancelFunc
	got      chan int // the number of the client that has got the lock
	locks    []*client.Lock
	errs     []error
}

func (cl *cluster) standInLine(n int) *line {
	l := &line{cl: cl, got: make(chan int, n), locks: make([]*client.Lock, n), errs: make([]error, n)}
	for i := range n {
		s := cl.open(cl.connect())
		ctx, cancel := context.WithCancel(cl.t.Context())
		l.sessions, l.cancels = append(l.sessions, s), append(l.cancels, cancel)
		cl.wg.Go(func() {
			l.locks[i], l.errs[i] = s.Lock(ctx, "/lock")
			l.got <- i
		})
		synctest.Wait() // until it stands in line
	}
	return l
}

// release has a client give the lock back.
func (l *line) release(i int) {
	l.cl.t.Helper()
	assert.Equal(l.cl.t, nil, l.errs[i])
	assert.Equal(l.cl.t, nil, l.locks[i].Unlock(l.cl.t.Context()))
}

func TestLockIsGivenInOrder(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		l := cl.standInLine(10)
		token := int64(0)
		for i := range 10 {
			assert.Equal(t, i, <-l.got)
			synctest.Wait()
			assert.Equal(t, 0, len(l.got))
			assert.T(t, l.locks[i].Token() > token)
			token = l.locks[i].Token()
			l.release(i)
		}
		assert.Equal(t, "", cl.paths())
	})
}

// However many stand in line, a release causes the same requests.
func TestReleaseWakesOne(t *testing.T) {
	var requests []int
	for _, n := range []int{4, 40} {
		onCluster(t, func(t *testing.T, cl *cluster) {
			l := cl.standInLine(n)
			assert.Equal(t, 0, <-l.got)
			cl.forget()
			l.release(0)
			assert.Equal(t, 1, <-l.got)
			synctest.Wait()
			assert.Equal(t, 1, len(cl.requests(wire.Request_TXN)))
			requests = append(requests, cl.forget())
		})
	}
	assert.Equal(t, requests[0], requests[1])
}

func TestOthersInLineDisappear(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		l := cl.standInLine(6)
		assert.Equal(t, 0, <-l.got)
		l.cancels[2]()
		assert.Equal(t, 2, <-l.got)
		assert.Equal(t, context.Canceled, l.errs[2])
		cl.interfere(func(cl *cluster) { cl.end(l.sessions[3].ID()) })
		assert.Equal(t, 3, <-l.got)
		wantErr(t, l.errs[3], client.ErrNoSession)
		assert.Equal(t, nil, l.sessions[1].Close(t.Context()))
		assert.Equal(t, 1, <-l.got)
		assert.Equal(t, context.Canceled, l.errs[1])
		synctest.Wait()
		assert.Equal(t, 0, len(l.got))

		l.release(0)
		assert.Equal(t, 4, <-l.got)
		l.release(4)
		assert.Equal(t, 5, <-l.got)
		assert.Equal(t, "/lock", cl.paths())
	})
}

func TestWaitingSurvivesServer(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		l := cl.standInLine(3)
		cl.decide(func(addr string, _ *wire.Request) fate { return fate{hangUp: addr == "a:1"} })
		time.Sleep(time.Minute) // on the fake clock
		for i := range 3 {
			assert.Equal(t, results(i, nil), results(<-l.got, l.errs[i]))
			assert.Equal(t, nil, l.locks[i].Context().Err())
			l.release(i)
		}
	})
}

// After a wait is given up, no file of it is left, at whatever request that happens.
func TestCancelledLockLeavesNoFile(t *testing.T) {
	for _, taken := range []bool{false, true} {
		for delay := range 10 {
			t.Run(fmt.Sprint(taken, delay), func(t *testing.T) {
				onCluster(t, func(t *testing.T, cl *cluster) {
					s, want := cl.open(cl.connect()), ""
					if taken {
						lock(t, cl.open(cl.connect()))
						want = "/lock"
					}
					cl.decide(func(string, *wire.Request) fate { return fate{delay: time.Second} })
					ctx, cancel := context.WithTimeout(t.Context(), time.Duration(delay)*time.Second/2)
					defer cancel()
					l, err := s.Lock(ctx, "/lock")
					if l != nil && !taken {
						assert.Equal(t, nil, l.Unlock(t.Context()))
					} else {
						assert.Equal(t, context.DeadlineExceeded, err)
					}
					time.Sleep(10 * time.Second) // on the fake clock
					assert.Equal(t, want, cl.paths())
				})
			})
		}
	}
}

// The server has created the file, and its answer is lost.
func TestLostAnswerToLock(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		cl.decideFirst(wire.Request_TXN, func() fate { return fate{hangUp: true} })
		s := cl.open(cl.connect())
		l := lock(t, s)
		assert.Equal(t, boundFile{l.Token(), "test", s.ID()}, cl.fileAt("/lock"))
		assert.Equal(t, nil, l.Unlock(t.Context()))
		assert.Equal(t, "", cl.paths())
	})
}

// The server has created the file, and its answer is lost. Before the client asks again, another one stands in line for this very lock.
func TestLostAnswerToLockWhileAnotherStandsInLine(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		s, other := cl.open(cl.connect()), cl.open(cl.connect())
		requests := 0
		cl.decide(func(_ string, r *wire.Request) fate {
			if r.GetVerb() != wire.Request_TXN || r.Changes[len(r.Changes)-1].GetSession() != s.ID() {
				return fate{}
			}
			switch requests++; requests {
			case 1:
				return fate{hangUp: true}
			case 2:
				return fate{delay: time.Second}
			}
			return fate{}
		})
		waiting := make(chan error, 1)
		cl.wg.Go(func() {
			time.Sleep(time.Second / 2) // on the fake clock
			_, err := other.Lock(t.Context(), "/lock")
			waiting <- err
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		l, err := s.Lock(ctx, "/lock")
		assert.Equal(t, nil, err)
		assert.Equal(t, boundFile{l.Token(), "test", s.ID()}, cl.fileAt("/lock"))
		assert.Equal(t, "/lock /lock.line/"+other.ID(), cl.paths())
		assert.Equal(t, nil, l.Unlock(t.Context()))
		assert.Equal(t, nil, <-waiting)
	})
}

// Without a watch, the holder would not learn that somebody has deleted the file.
func TestLockEndsIfItsFileCannotBeWatched(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		s := cl.open(cl.connect())
		cl.decide(func(_ string, r *wire.Request) fate {
			if r.GetVerb() == wire.Request_WATCH {
				return fate{response: errorResponse(wire.Response_OTHER, "too many waiting requests")}
			}
			return fate{}
		})
		l := lock(t, s)
		synctest.Wait()
		refusal := new(client.Error)
		assert.T(t, errors.As(context.Cause(l.Context()), &refusal))
		assert.Equal(t, "too many waiting requests", refusal.Detail)
		assert.Equal(t, nil, s.Context().Err())
		assert.Equal(t, nil, l.Unlock(t.Context()))
	})
}

// The request is lost, and somebody else creates the file.
func TestLockOfAnotherIsNotOwn(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		s := cl.open(cl.connect())
		cl.decideFirst(wire.Request_TXN, func() fate {
			cl.set("/lock", "test", "another")
			return fate{hangUp: true}
		})
		assert.Equal(t, client.ErrLocked, errorOf(s.TryLock(t.Context(), "/lock")))
		assert.Equal(t, "another", cl.fileAt("/lock").session)
	})
}

// A server holds a request back, and applies it when its lock was given back, or when nobody wants it any more. The lock must not
// stay taken.
func TestLateRequestTakesNoLock(t *testing.T) {
	for _, isCancelled := range []bool{false, true} {
		t.Run(fmt.Sprint(isCancelled), func(t *testing.T) {
			onCluster(t, func(t *testing.T, cl *cluster) {
				s, other := cl.open(cl.connect()), cl.open(cl.connect())
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				cl.decideFirst(wire.Request_TXN, func() fate {
					if isCancelled {
						cancel()
					}
					return fate{hangUp: true, delay: time.Minute}
				})
				l, err := s.Lock(ctx, "/lock")
				if isCancelled {
					assert.Equal(t, context.Canceled, err)
				} else {
					assert.Equal(t, nil, l.Unlock(t.Context()))
				}
				time.Sleep(time.Second) // on the fake clock
				assert.Equal(t, "", cl.paths())
				rev := cl.newestRev()
				time.Sleep(time.Minute) // on the fake clock
				assert.Equal(t, "", cl.paths())
				assert.Equal(t, rev+2, cl.newestRev()) // the file was created and deleted
				lock(t, other)
			})
		})
	}
}

// A server pauses, so the client moves on and the call times out. The server then answers after all. The outcome is known, so the
// session deletes the file, and needs no watch for a late request.
func TestLateAnswerToEndedLockLeavesNoWatch(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		c := cl.connect()
		s := cl.open(c)
		end := time.Now().Add(2 * time.Second)
		cl.decide(func(addr string, _ *wire.Request) fate {
			if addr == cl.addrs[0] {
				return fate{delay: max(time.Until(end), 0)}
			}
			return fate{}
		})
		rev := cl.newestRev()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second/2)
		defer cancel()
		wantErr(t, errorOf(s.Lock(ctx, "/lock")), context.DeadlineExceeded)
		time.Sleep(time.Minute) // on the fake clock
		assert.NotEqual(t, cl.addrs[0], c.ServerAddr())
		assert.Equal(t, rev+2, cl.newestRev()) // the file was created and deleted
		assert.Equal(t, 0, len(cl.requests(wire.Request_WATCH)))
	})
}

// The session gives a lock back, and the request is held back. The file is still bound to the session, but it is not its lock.
func TestLockThatWasGivenBackIsNotOwn(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		s := cl.open(cl.connect())
		isFirst := first(wire.Request_DEL)
		cl.decide(func(_ string, r *wire.Request) fate {
			switch {
			case isFirst(r):
				return fate{ignored: true}
			case r.GetVerb() == wire.Request_DEL:
				return fate{delay: time.Second}
			}
			return fate{}
		})
		old := lock(t, s)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		wantErr(t, old.Unlock(ctx), client.ErrUnknownOutcome, context.DeadlineExceeded)
		l := lock(t, s)
		assert.T(t, l.Token() > old.Token())
		assert.Equal(t, boundFile{l.Token(), "test", s.ID()}, cl.fileAt("/lock"))
		time.Sleep(time.Minute) // on the fake clock
		assert.Equal(t, nil, l.Context().Err())
		assert.Equal(t, nil, l.Unlock(t.Context()))
		assert.Equal(t, "", cl.paths())
	})
}

// A lock was not given back yet, others wait for it, and the session wants it again. It must not stand in line behind them before it
// has given the lock back.
func TestSessionStandsInLineForLockThatItLeft(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		l := cl.standInLine(2)
		assert.Equal(t, 0, <-l.got)
		isFirst := first(wire.Request_DEL)
		cl.decide(func(_ string, r *wire.Request) fate {
			if r.GetVerb() == wire.Request_NOP {
				return fate{delay: time.Second}
			}
			return fate{ignored: isFirst(r)}
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		wantErr(t, l.locks[0].Unlock(ctx), context.DeadlineExceeded)

		again, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		cl.wg.Go(func() {
			l.locks[0], l.errs[0] = l.sessions[0].Lock(again, "/lock")
			l.got <- 0
		})
		assert.Equal(t, results(1, nil), results(<-l.got, l.errs[1]))
		l.release(1)
		assert.Equal(t, results(0, nil), results(<-l.got, l.errs[0]))
	})
}

// An attempt that is given up must not end the clean-up after an earlier one. It depends on the scheduler where the attempt ends, so
// there are many rounds.
func TestCleanUpGoesOnAfterAnotherAttempt(t *testing.T) {
	for range 50 {
		onCluster(t, cleanUpAndAnotherAttempt)
	}
}

func cleanUpAndAnotherAttempt(t *testing.T, cl *cluster) {
	s := cl.open(cl.connect())
	isFirst := first(wire.Request_TXN)
	cl.decide(func(_ string, r *wire.Request) fate {
		switch {
		case isFirst(r):
			return fate{hangUp: true, delay: time.Minute}
		case r.GetVerb() == wire.Request_NOP:
			return fate{delay: time.Second}
		}
		return fate{}
	})
	assert.Equal(t, nil, lock(t, s).Unlock(t.Context()))
	ctx, cancel := context.WithCancel(t.Context())
	go cancel()
	if l, err := s.Lock(ctx, "/lock"); err == nil {
		assert.Equal(t, nil, l.Unlock(t.Context()))
	}
	time.Sleep(30 * time.Second) // on the fake clock
	rev := cl.newestRev()
	time.Sleep(time.Minute) // on the fake clock
	assert.Equal(t, "", cl.paths())
	assert.Equal(t, rev+2, cl.newestRev()) // the file was created and deleted
}

func TestWaitingSurvivesLostMajority(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		l := cl.standInLine(2)
		assert.Equal(t, 0, <-l.got)
		cl.decideFirst(wire.Request_TXN, func() fate { return fate{response: errorResponse(wire.Response_OTHER, wire.DetailNoMajority)} })
		l.release(0)
		assert.Equal(t, results(1, nil), results(<-l.got, l.errs[1]))
	})
}

// A server that finds no majority in time, or is no voter for a while, refuses to delete the lock's file, and then to say whether it is
// there.
func TestRefusedUnlockIsRepeated(t *testing.T) {
	for _, refusal := range []*wire.Response{
		errorResponse(wire.Response_OTHER, wire.DetailNoMajority),
		errorResponse(wire.Response_OTHER, wire.DetailUnknown+"no majority"),
		errorResponse(wire.Response_READONLY, ""),
	} {
		t.Run(refusal.GetErrCode().String()+refusal.GetErrDetail(), func(t *testing.T) {
			onCluster(t, func(t *testing.T, cl *cluster) {
				s, other := cl.open(cl.connectWith(cl.config("a:1"))), cl.open(cl.connect())
				l := lock(t, s)
				until := time.Now().Add(time.Second)
				cl.decide(func(_ string, r *wire.Request) fate {
					isWrite := r.GetVerb() == wire.Request_DEL || r.GetVerb() == wire.Request_NOP
					if isWrite && time.Now().Before(until) {
						return fate{response: refusal}
					}
					return fate{}
				})
				assert.NotEqual(t, nil, l.Unlock(t.Context()))
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				_, err := other.Lock(ctx, "/lock")
				assert.Equal(t, nil, err)
			})
		})
	}
}

// The server has deleted the file, and its answer is lost. Before the client asks again, another session has the lock.
func TestLostAnswerToUnlockWhileAnotherTakesTheLock(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		s, other := cl.open(cl.connect()), cl.open(cl.connect())
		l := lock(t, s)
		taken := make(chan error, 1)
		cl.wg.Go(func() { taken <- errorOf(other.Lock(t.Context(), "/lock")) })
		synctest.Wait()
		deletes := 0
		cl.decide(func(_ string, r *wire.Request) fate {
			if r.GetVerb() != wire.Request_DEL || r.GetPath() != "/lock" {
				return fate{}
			}
			if deletes++; deletes == 1 {
				return fate{hangUp: true}
			}
			return fate{delay: time.Second}
		})
		assert.Equal(t, nil, l.Unlock(t.Context()))
		assert.Equal(t, nil, <-taken)
		assert.Equal(t, "/lock", cl.paths())
	})
}

func TestFailedUnlockIsRepeated(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		s, other := cl.open(cl.connect()), cl.open(cl.connect())
		l := lock(t, s)
		cl.decideFirst(wire.Request_DEL, func() fate { return fate{ignored: true} })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		wantErr(t, l.Unlock(ctx), context.DeadlineExceeded)
		lock(t, other)
	})
}

func TestLockIsLost(t *testing.T) {
	for name, interfere := range map[string]func(*cluster){
		"deleted":  func(cl *cluster) { cl.del("/lock") },
		"replaced": func(cl *cluster) { cl.set("/lock", "", "") },
		"taken":    func(cl *cluster) { cl.del("/lock"); cl.set("/lock", "", "another") },
	} {
		t.Run(name, func(t *testing.T) {
			onCluster(t, func(t *testing.T, cl *cluster) {
				s := cl.open(cl.connect())
				l := lock(t, s)
				cl.interfere(interfere)
				<-l.Context().Done()
				assert.Equal(t, client.ErrLockLost, context.Cause(l.Context()))
				assert.Equal(t, nil, s.Context().Err())
				assert.Equal(t, nil, l.Unlock(t.Context()))
				if name == "taken" {
					assert.Equal(t, "/lock", cl.paths())
					return
				}
				assert.Equal(t, "", cl.paths())
				lock(t, s)
			})
		})
	}
}

func TestLocksOfOneSession(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		s := cl.open(cl.connect())
		l := lock(t, s)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		assert.Equal(t, context.DeadlineExceeded, errorOf(s.Lock(ctx, "/lock")))
		got := make(chan error)
		go func() { got <- errorOf(s.Lock(t.Context(), "/lock")) }()
		synctest.Wait()
		assert.Equal(t, nil, l.Unlock(t.Context()))
		assert.Equal(t, nil, <-got)
	})
}

// Clients take a lock again and again, while servers lose and delay requests and answers, and sessions end. Never do two of them
// believe that they have it.
func TestNeverTwoHolders(t *testing.T) {
	for seed := range uint64(3) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			onCluster(t, func(t *testing.T, cl *cluster) {
				random := rand.New(rand.NewPCG(seed, 0))
				cl.decide(func(_ string, r *wire.Request) (f fate) {
					if random.IntN(10) == 0 {
						f.delay = time.Duration(random.IntN(3000)) * time.Millisecond
					}
					switch random.IntN(100) {
					case 0:
						f.ignored = r.GetVerb() == wire.Request_RENEW
					case 1, 2:
						f.hangUp = true
					}
					return f
				})
				begun := time.Now()
				var working sync.WaitGroup
				var mu sync.Mutex
				var holder *client.Lock
				token, taken := int64(0), 0
				for range 6 {
					c := cl.connect()
					working.Go(func() {
						for time.Since(begun) < 5*time.Minute {
							s, err := c.OpenSession(t.Context(), client.SessionConfig{})
							if err != nil {
								continue
							}
							for s.Context().Err() == nil && time.Since(begun) < 5*time.Minute {
								l, err := s.Lock(t.Context(), "/lock")
								if err != nil {
									break
								}
								mu.Lock()
								if l.Context().Err() == nil {
									if holder != nil && holder.Context().Err() == nil {
										t.Error("two clients have the lock", holder.Token(), l.Token())
									}
									if l.Token() <= token {
										t.Error("the token", l.Token(), "comes after", token)
									}
									holder, token = l, l.Token()
									taken++
								}
								mu.Unlock()
								sleepUntil(l.Context(), time.Second)
								_ = l.Unlock(t.Context())
							}
							_ = s.Close(t.Context())
						}
					})
				}
				working.Wait()
				assert.T(t, taken > 50, taken)
			})
		})
	}
}

// sleepUntil sleeps on the fake clock, at most until ctx ends.
func sleepUntil(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// Each write of a waiter may be refused: the first attempt, the place in line, and the attempt when it is first in line.
func TestLockWaitsThroughTemporaryErrors(t *testing.T) {
	other := func(detail string) *wire.Response {
		return &wire.Response{ErrCode: wire.Response_OTHER.Enum(), ErrDetail: &detail}
	}
	for name, refusal := range map[string]*wire.Response{
		"no voter":       {ErrCode: wire.Response_READONLY.Enum()},
		"no quorum":      other(wire.DetailNoMajority),
		"no disk quorum": other(wire.DetailNotStored + "2 of 3 disks are slow"),
	} {
		for accepted := range 3 {
			t.Run(fmt.Sprintf("%s after %d writes", name, accepted), func(t *testing.T) {
				onCluster(t, func(t *testing.T, cl *cluster) {
					held, waiter := lock(t, cl.open(cl.connect())), cl.open(cl.connect())
					const refusals = 10 // more than there are servers
					writes := 0
					cl.decide(func(_ string, r *wire.Request) fate {
						if r.GetVerb() != wire.Request_TXN {
							return fate{}
						}
						if writes++; writes > accepted && writes <= accepted+refusals {
							return fate{response: &wire.Response{ErrCode: refusal.ErrCode, ErrDetail: refusal.ErrDetail}}
						}
						return fate{}
					})
					unlock := time.AfterFunc(time.Minute, func() { _ = held.Unlock(t.Context()) })
					defer unlock.Stop()
					l := lock(t, waiter)
					assert.Equal(t, boundFile{l.Token(), "test", waiter.ID()}, cl.fileAt("/lock"))
					assert.Equal(t, "/lock", cl.paths())
				})
			})
		}
	}
}

// While a clean-up runs, nobody has the lock. Of the calls that come then, one wins, and the others must not wait for it.
// It depends on the scheduler whether they come before the clean-up has stopped, so there are many rounds.
func TestTryLockDoesNotWaitDuringCleanUp(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		s := cl.open(cl.connect())
		cl.decideFirst(wire.Request_TXN, func() fate { return fate{hangUp: true} })
		held := lock(t, s)
		for range 50 {
			assert.Equal(t, nil, held.Unlock(t.Context()))
			synctest.Wait()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			var calls sync.WaitGroup
			for range 4 {
				calls.Go(func() {
					l, err := s.TryLock(ctx, "/lock")
					if err == nil {
						held = l
					} else if err != client.ErrLocked {
						t.Error(err)
					}
				})
			}
			calls.Wait()
			cancel()
			assert.Equal(t, nil, held.Context().Err())
		}
	})
}
