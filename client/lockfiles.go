package client

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/ha/doozerd/internal/cause"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// lockFiles are the files that a session has, or wants to have, for one lock. Only one attempt, lock or clean-up at a time uses them.
type lockFiles struct {
	s     *Session
	line  string  // the directory of those who wait
	lock  ownFile // the lock's file
	place ownFile // the place in line

	inUse chan struct{} // has an element while an attempt or a lock uses the files

	// Guarded by Session.mu.
	users        int    // the attempts and the lock that use the files or wait for that; a clean-up does not count
	stopCleaning func() // ends the last clean-up and waits for its end; nil if there was none
}

// take waits until nobody uses the files of the lock at path. Without wait, it fails with ErrLocked if somebody does.
func (s *Session) take(ctx context.Context, path string, wait bool) (*lockFiles, error) {
	line := path + ctl.QueueSuffix
	place := line + "/" + s.id
	if store.CheckPath(place) != nil {
		return nil, &Error{Code: BadPath}
	}
	s.mu.Lock()
	f := s.locks[path]
	if f == nil {
		f = &lockFiles{s: s, line: line, lock: ownFile{s: s, path: path}, place: ownFile{s: s, path: place}, inUse: make(chan struct{}, 1)}
		s.locks[path] = f
	}
	if !wait && f.users > 0 {
		s.mu.Unlock()
		return nil, ErrLocked
	}
	f.users++
	if f.users == 1 {
		f.inUse <- struct{}{} // with the mutex held, so that no later user gets ahead
		stopCleaning := f.stopCleaning
		s.mu.Unlock()
		if stopCleaning != nil {
			stopCleaning()
		}
		return f, nil
	}
	s.mu.Unlock()

	select {
	case f.inUse <- struct{}{}:
		return f, nil
	case <-ctx.Done():
		s.leave(f)
		return nil, ctx.Err()
	}
}

// leave is called when somebody does not wait for the files any more.
func (s *Session) leave(f *lockFiles) {
	s.mu.Lock()
	if f.users > 1 {
		f.users--
		s.mu.Unlock()
		return
	}
	// The last user has gone meanwhile, and left the clean-up to the one who waited.
	f.inUse <- struct{}{}
	s.mu.Unlock()
	s.release(f)
}

// release lets others use the files. If nobody waits for that, and something may be left of them, a clean-up begins.
func (s *Session) release(f *lockFiles) {
	s.mu.Lock()
	defer s.mu.Unlock()
	<-f.inUse
	f.users--
	if f.users > 0 {
		return
	}
	isDoubtful := f.lock.isDoubtful() || f.place.isDoubtful()
	if !isDoubtful || s.ctx.Err() != nil {
		delete(s.locks, f.lock.path)
		return
	}
	ctx, stop := context.WithCancel(s.inOwnCluster(s.ctx))
	done := make(chan struct{})
	isCleaning := s.c.background(func() {
		defer close(done)
		defer stop()
		s.clean(ctx, f)
	})
	if !isCleaning { // the client is closed
		stop()
		delete(s.locks, f.lock.path)
		return
	}
	f.stopCleaning = func() {
		stop()
		<-done
	}
}

// clean removes what is left of the files until nothing can be left, or somebody wants to use them, which ends ctx.
func (s *Session) clean(ctx context.Context, f *lockFiles) {
	var both sync.WaitGroup
	for _, file := range []*ownFile{&f.lock, &f.place} {
		both.Go(func() {
			if file.clean(ctx); ctx.Err() == nil {
				file.late, file.left = nil, false // nothing is left, or a server has refused to say so
			}
		})
	}
	both.Wait()

	s.mu.Lock()
	defer s.mu.Unlock()
	if f.users == 0 {
		delete(s.locks, f.lock.path)
	}
}

// An ownFile is a file that the session creates if there is none, and deletes again. Answers may be lost. Therefore a file that is
// bound to the session is not enough to have a lock: a request that was given up may have created it, or may still do so; or the
// session has given it back, and the request to delete it is still on its way.
type ownFile struct {
	s    *Session
	path string

	// The bodies in requests whose outcome is unknown. They may create the file at any time, as long as the session lives.
	late    [][]byte
	removed int64 // the newest rev of the file that the session has given back
	left    bool  // that file may still be there
}

func (f *ownFile) isDoubtful() bool { return f.isLate() || f.left }

// isLate reports whether a late request may create the file.
func (f *ownFile) isLate() bool { return len(f.late) > 0 }

// mayBeLate reports whether a late request may have created a file with this body.
func (f *ownFile) mayBeLate(body []byte) bool {
	return slices.ContainsFunc(f.late, func(late []byte) bool { return bytes.Equal(late, body) })
}

// create creates the file and returns its rev. The other changes happen at the same moment. The error is ErrLocked if there is a file
// of another session, or if one of the other changes fails. After the end of ctx, create still waits for the response to
// a request that it has sent, because an unknown outcome needs a clean-up for as long as the session lives.
func (f *ownFile) create(ctx context.Context, body []byte, changes ...*wire.Change) (rev int64, err error) {
	set := changeOf(wire.Change_SET, f.path, Missing)
	set.Value, set.Session = body, &f.s.id
	r := &wire.Request{Verb: wire.Request_TXN.Enum(), Changes: append(changes, set)}
	for {
		resp, err := f.s.c.doPatiently(ctx, f.s.ctx, r)
		err = f.s.noteEnd(err)
		failed := new(Error)
		switch {
		case err == nil:
			return resp.GetRev(), nil
		case errors.Is(err, ErrUnknownOutcome), errors.Is(err, ErrNotStored):
			if !f.mayBeLate(body) {
				f.late = append(f.late, body)
			}
			if ctx.Err() != nil || errors.Is(err, ErrNotStored) {
				return Missing, err
			}
			continue
		case !errors.As(err, &failed) || failed.change == nil:
			return Missing, err
		}
		isOther := int(*failed.change) < len(changes)
		switch {
		case failed.Code != RevMismatch && !(isOther && failed.Code == IsDir):
			return Missing, err
		case !f.isDoubtful():
			return Missing, ErrLocked
		}
		if rev, err = f.find(ctx, body); rev != Missing || err != nil {
			return rev, err
		}
		if isOther {
			return Missing, ErrLocked
		}
	}
}

// createWhenPossible repeats create after temporary errors, until ctx ends.
func (f *ownFile) createWhenPossible(ctx context.Context, body []byte, changes ...*wire.Change) (rev int64, err error) {
	err = f.s.c.retryTransient(ctx, func() error {
		rev, err = f.create(ctx, body, changes...)
		return err
	})
	return rev, err
}

// find returns the rev of the file if it is the session's own, with this body, and not one that was given back. It removes any other
// file of the session, and then returns Missing. The error is ErrLocked if the file belongs to somebody else.
func (f *ownFile) find(ctx context.Context, body []byte) (rev int64, err error) {
	found, rev, isOwn, err := f.s.lookUp(ctx, f.path)
	switch {
	case err != nil || rev == Missing:
		return Missing, err
	case !isOwn:
		return Missing, ErrLocked
	case rev > f.removed && bytes.Equal(found, body):
		return rev, nil
	}
	return Missing, f.remove(ctx, rev)
}

// remove deletes the file with this rev.
func (f *ownFile) remove(ctx context.Context, rev int64) error {
	f.removed, f.left = max(f.removed, rev), true
	r := requestAt(wire.Request_DEL, f.path, rev)
	r.Value = []byte(cause.Released)
	_, err := f.s.do(ctx, r)
	if errors.Is(err, errLeftCluster) {
		return nil // the file is gone with its cluster
	}
	if errors.Is(err, ErrRevMismatch) {
		return nil // the file with this rev is gone; clean finds out whose file the newer one is
	}
	f.left = err != nil
	return err
}

// clean removes each file of the session until none can be left, or ctx ends.
func (f *ownFile) clean(ctx context.Context) {
	for f.isDoubtful() {
		err := f.s.c.retryTransient(ctx, func() error {
			_, rev, isOwn, err := f.s.lookUp(ctx, f.path)
			switch {
			case err != nil:
				return err
			case isOwn:
				return f.remove(ctx, rev)
			}
			if f.left = false; !f.isLate() {
				return nil
			}
			return f.awaitLate(ctx, rev)
		})
		if err != nil {
			return
		}
	}
}

// awaitLate returns nil when a late request may have created the file that is there. It is not the one with this rev.
func (f *ownFile) awaitLate(ctx context.Context, rev int64) error {
	return f.s.c.await(ctx, f.path, func(file Event) bool {
		return file.Rev != Missing && file.Rev != rev && f.mayBeLate(file.Body)
	})
}

// awaitOwn returns nil when a late request has created the file.
func (f *ownFile) awaitOwn(ctx context.Context) error {
	return f.s.c.retryTransient(ctx, func() error {
		for {
			_, rev, isOwn, err := f.s.lookUp(ctx, f.path)
			if err == nil && !isOwn {
				err = f.awaitLate(ctx, rev)
			}
			if err != nil || isOwn {
				return err
			}
		}
	})
}

// lookUp returns the file at path, and whether it is bound to the session.
func (s *Session) lookUp(ctx context.Context, path string) (body []byte, rev int64, isOwn bool, err error) {
	if err := s.c.Nop(ctx); err != nil { // the server may be behind the one that has created the file
		return nil, Missing, false, err
	}
	for {
		body, rev, err := s.c.Get(ctx, path, Now)
		if err != nil || rev == Missing {
			return nil, Missing, false, err
		}
		files, err := s.held(ctx)
		if err != nil {
			return nil, Missing, false, err
		}
		// If the file is still the same, the list was about this one.
		if _, again, err := s.c.Get(ctx, path, Now); err != nil || again == rev {
			return body, rev, slices.Contains(files, path), err
		}
	}
}

// held returns the paths of the files that are bound to the session.
func (s *Session) held(ctx context.Context) ([]string, error) {
	resp, err := s.do(ctx, sessionRequest(wire.Request_HELD, s.id))
	if err != nil {
		return nil, err
	}
	// The next read must not show an older state, even if another server answers.
	_, err = s.c.rev(ctx)
	return heldFiles(resp), err
}
