package past

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/internal/sys/localfile"
)

// This file keeps the readers of a journal from harming the node, and each other.

// Limits of the questions that need the journal.
const (
	MaxReaders       = 4 // at the same time
	MaxReadersOfUser = 2 // of one user, so that a team leaves room for others

	// TurnTimeout is how long a question waits for its turn.
	TurnTimeout = 30 * time.Second

	// DiskTimeout is how long a question waits for one call of the file system.
	DiskTimeout = 10 * time.Second
)

var (
	errBusy  = errors.New("too many others are reading the journal: try again")
	errHangs = errors.New("the disk of the journal does not answer")
)

// limits are shared by all questions to a Reader.
type limits struct {
	maxBytes int64 // 0: none
	bytes    atomic.Int64
	hanging  atomic.Int32 // calls that have timed out, and not returned

	mu      sync.Mutex
	readers int
	ofUser  map[string]int
	freed   chan struct{} // is closed when a reader ends
}

// enter waits for the turn of a user. The caller calls leave afterwards.
func (l *limits) enter(ctx context.Context, user string) error {
	timeout := time.NewTimer(TurnTimeout)
	defer timeout.Stop()
	for freed := l.tryEnter(user); freed != nil; freed = l.tryEnter(user) {
		select {
		case <-freed:
		case <-timeout.C:
			return errBusy
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// tryEnter returns nil, or what to wait for.
func (l *limits) tryEnter(user string) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ofUser == nil {
		l.ofUser, l.freed = map[string]int{}, make(chan struct{})
	}
	if l.readers == MaxReaders || l.ofUser[user] == MaxReadersOfUser {
		return l.freed
	}
	l.readers++
	l.ofUser[user]++
	return nil
}

func (l *limits) leave(user string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.readers--
	l.ofUser[user]--
	if l.ofUser[user] == 0 {
		delete(l.ofUser, user)
	}
	close(l.freed)
	l.freed = make(chan struct{})
}

// onDisk returns the result of a call of the file system, which may hang. While one does, no other is made, so they
// keep few threads.
func onDisk[T any](ctx context.Context, l *limits, call func() (T, error)) (none T, err error) {
	if l.hanging.Load() > 0 {
		return none, errHangs
	}
	if err := ctx.Err(); err != nil {
		return none, err
	}
	var value T
	var callErr error
	done := make(chan struct{})
	go func() {
		defer close(done)
		value, callErr = call()
	}()
	timeout := time.NewTimer(DiskTimeout)
	defer timeout.Stop()
	select {
	case <-done:
		return value, callErr
	case <-timeout.C:
	}
	l.hanging.Add(1)
	go func() {
		<-done
		l.hanging.Add(-1)
	}()
	return none, errHangs
}

// A segment is an open file of a journal.
type segment struct {
	ctx    context.Context
	limits *limits
	name   string
	file   *os.File
}

func (l *limits) open(ctx context.Context, name string) (*segment, error) {
	file, err := onDisk(ctx, l, func() (*os.File, error) { return localfile.Open(name) })
	if err != nil {
		return nil, err
	}
	return &segment{ctx, l, name, file}, nil
}

// ReadAt may still write to p after errHangs. The caller gives up, so nobody reads that.
func (s *segment) ReadAt(p []byte, offset int64) (int, error) {
	return onDisk(s.ctx, s.limits, func() (int, error) { return s.file.ReadAt(p, offset) })
}

func (s *segment) fromStart() io.Reader { return io.NewSectionReader(s, 0, 1<<62) }

// close does not wait. s may be nil.
func (s *segment) close() {
	if s != nil {
		go s.file.Close()
	}
}
