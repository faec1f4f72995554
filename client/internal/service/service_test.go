package service

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/client"
)

// A service is a program whose goroutines share one client and one session. Each calls StartOver when it meets another cluster.
type service struct {
	*run
	client *client.Client

	lastError atomic.Pointer[error] // for the report of a failure

	opening sync.Mutex
	session *client.Session // guarded by opening
}

// check takes the error of a call, and reports whether the call has succeeded.
func (s *service) check(err error) bool {
	if err != nil {
		s.lastError.Store(&err)
	}
	if errors.Is(err, client.ErrNewCluster) {
		s.client.StartOver()
	}
	return err == nil
}

func (s *service) reportLastError() {
	if err := s.lastError.Load(); err != nil && s.t.Failed() {
		s.t.Log("the last error of a service: ", *err)
	}
}

// deadline returns a context that ends at a random time, often before the response. Some calls get much time, so that the
// services make progress on a slow machine, and do not flood it.
func (s *service) deadline() (context.Context, context.CancelFunc) {
	if s.dice.oneIn(4) {
		return context.WithTimeout(s.ctx, s.slowness())
	}
	return context.WithTimeout(s.ctx, s.dice.duration(400*time.Millisecond>>s.dice.intN(10)))
}

// work lets time pass. Now and then that lasts through a whole fault.
func (s *service) work(limit time.Duration) {
	if s.dice.oneIn(40) {
		s.outlastRound()
	}
	time.Sleep(s.dice.duration(limit))
}

// rest pauses between two steps. The longer a round takes, the more it lowers the load, until the round ends.
func (s *service) rest(limit time.Duration) {
	const usualRound = 2 * time.Second
	select {
	case <-time.After(s.dice.duration(max(limit, s.slowness()-usualRound))):
	case <-*s.roundEnd.Load():
	}
}

// liveSession returns the session, which it replaces when that is lost. It returns nil if there is none at the moment.
func (s *service) liveSession() *client.Session {
	s.opening.Lock()
	defer s.opening.Unlock()
	if s.session == nil || s.session.Context().Err() != nil {
		ctx, cancel := s.deadline()
		defer cancel()
		var err error
		s.session, err = s.client.OpenSession(ctx, client.SessionConfig{Owner: owner})
		s.check(err)
	}
	return s.session
}

// write sets a file with a random deadline.
func (s *service) write(buffer []byte) {
	ctx, cancel := s.deadline()
	defer cancel()
	s.set(ctx, buffer)
	s.rest(20 * time.Millisecond)
}

// set sets a file below /data.
func (s *service) set(ctx context.Context, buffer []byte) {
	path, body := fmt.Sprint("/data/", s.dice.intN(30)), s.ledger.newBody(buffer)
	var err error
	if s.dice.oneIn(2) {
		_, err = s.client.Set(ctx, path, client.Clobber, body)
		spoil(body)
	} else {
		txn := s.client.Txn().Set(path, client.Clobber, body)
		spoil(body)
		_, err = txn.Commit(ctx)
	}
	s.check(err)
}

// elect competes for one of a few locks, which all services want.
func (s *service) elect(buffer []byte) {
	defer s.rest(20 * time.Millisecond)
	session := s.liveSession()
	if session == nil {
		return
	}
	ctx, cancel := s.deadline()
	defer cancel()
	take := session.Elect
	if s.dice.oneIn(3) {
		take = session.TryElect
	}
	body, outage := s.ledger.newBody(buffer), s.network.outage()
	text := string(body)
	l, err := take(ctx, fmt.Sprint("/lock/", s.dice.intN(4)), body)
	spoil(body)
	if outage != 0 && s.network.outage() == outage {
		s.ledger.forbid(text)
	}
	if s.check(err) {
		s.ledger.took(session, l, text)
		s.work(20 * time.Millisecond)
		s.unlock(l)
	}
}

func (s *service) unlock(l *client.Lock) {
	if errors.Is(context.Cause(l.Context()), client.ErrLockLost) {
		s.t.Errorf("the lock %s with the token %d was lost, although its session lives", l.Path(), l.Token())
	}
	ctx, cancel := s.deadline()
	defer cancel()
	s.check(l.Unlock(ctx))
}

// tryTogether has several goroutines try one lock. The winner keeps it until all have returned, so none may wait for it.
func (s *service) tryTogether([]byte) {
	session := s.liveSession()
	if session == nil {
		return
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), patience/2) // before the test misses this goroutine's locks
	defer cancel()
	won := make(chan *client.Lock, 4)
	var calls sync.WaitGroup
	for range cap(won) {
		calls.Go(func() {
			l, err := session.TryLock(ctx, "/lock/job")
			if s.check(err) {
				s.ledger.took(session, l, owner)
				won <- l
			}
		})
	}
	calls.Wait()
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		s.t.Error("TryLock has waited for the holder")
	}
	close(won)
	for l := range won {
		s.unlock(l)
	}
	time.Sleep(s.dice.duration(40 * time.Millisecond))
}

// A watchKind begins a loop over the files below /data.
type watchKind func(context.Context, *client.Client) iter.Seq2[client.Event, error]

const dataGlob = "/data/*"

var watchKinds = map[string]watchKind{
	"Watch": func(ctx context.Context, c *client.Client) iter.Seq2[client.Event, error] {
		return c.Watch(ctx, dataGlob, client.Now)
	},
	"WatchState": func(ctx context.Context, c *client.Client) iter.Seq2[client.Event, error] {
		return c.WatchState(ctx, dataGlob)
	},
	"Follow": func(ctx context.Context, c *client.Client) iter.Seq2[client.Event, error] {
		return c.Follow(ctx, dataGlob)
	},
	"Walk": func(ctx context.Context, c *client.Client) iter.Seq2[client.Event, error] {
		return c.Walk(ctx, dataGlob, client.Now)
	},
}

// watch runs loops of one kind, until one has seen lastPath.
func (s *service) watch(name string) {
	for hasSeenLast := false; !hasSeenLast && s.t.Context().Err() == nil; {
		seen := loop{name: name}
		for ev, err := range watchKinds[name](s.t.Context(), s.client) {
			if !s.check(err) {
				break
			}
			seen.events = append(seen.events, ev)
			hasSeenLast = ev.Path == lastPath
			if hasSeenLast {
				break
			}
			if s.dice.oneIn(4) {
				s.work(time.Millisecond)
			}
		}
		s.ledger.saw(seen)
		s.rest(200 * time.Millisecond)
	}
}
