package faults

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/sys/boottime"
)

// holderCommand is the first argument of a process that takes locks.
const holderCommand = "holder"

const (
	lockCount = 8                      // fewer than holders, so that many of them wait
	maxWait   = 4 * time.Second        // for a lock
	maxHold   = 400 * time.Millisecond // of most locks
	longHolds = 10                     // one lock in so many is held for up to 2 ttl, so that a holder that is cut off has to notice
	writeRest = 5 * time.Millisecond   // between two writes
	maxLocks  = 50                     // for which a session is used
)

func lockPath(k int) string { return fmt.Sprint("/soak/lock", k) }

// A message is what a holder tells the soak test: a write to the storage, or that it has lost a lock.
type message struct {
	Lock  string        // its path
	Token int64         // its fencing token
	Time  time.Duration // at which the holder had the lock, by the clock of package boottime; 0 if it has lost the lock
}

// A holder takes locks again and again. While it has one, it writes to the storage.
type holder struct {
	ttl time.Duration // of its sessions
	out *json.Encoder // messages
	in  *json.Decoder // for each write, whether the storage has accepted it
}

// runHolder is the main function of a holder. It ends with the first error that a client must not see.
func runHolder(args []string) error {
	flags := flag.NewFlagSet(holderCommand, flag.ContinueOnError)
	ttl := flags.Duration("ttl", 0, "of the sessions")
	addrs := flags.String("a", "", "addresses of the servers")
	if err := flags.Parse(args); err != nil {
		return err
	}
	h := &holder{*ttl, json.NewEncoder(os.Stdout), json.NewDecoder(os.Stdin)}
	for {
		err := h.useSession(strings.Split(*addrs, ","))
		switch {
		case err == nil:
		case mayHappen(err):
			time.Sleep(rand.N(time.Second)) // no server may answer
		default:
			return err
		}
	}
}

// useSession takes locks with one session, until it ends or was used enough.
func (h *holder) useSession(addrs []string) error {
	ctx := context.Background()
	c, err := client.DialConfig(ctx, client.Config{Addrs: addrs})
	if err != nil {
		return err
	}
	defer c.Close()
	s, err := c.OpenSession(ctx, client.SessionConfig{TTL: h.ttl})
	if err != nil {
		return err
	}
	for range maxLocks {
		if err := h.useLock(s, lockPath(rand.IntN(lockCount))); err != nil {
			return err
		}
	}
	return s.Close(ctx)
}

// useLock takes one lock. The error is nil if the session can be used again.
func (h *holder) useLock(s *client.Session, path string) error {
	ctx, cancel := context.WithTimeout(context.Background(), rand.N(maxWait))
	defer cancel()
	lock := s.Lock
	if rand.IntN(4) == 0 {
		lock = s.TryLock
	}
	l, err := lock(ctx, path)
	if err != nil {
		if s.Context().Err() == nil && (errors.Is(err, context.DeadlineExceeded) || errors.Is(err, client.ErrLocked)) {
			return nil
		}
		return err
	}
	hold := rand.N(maxHold)
	if rand.IntN(longHolds) == 0 {
		hold = rand.N(2 * h.ttl)
	}
	if err := h.write(l, hold); err != nil {
		return err
	}
	if err := l.Unlock(context.Background()); err != nil && !mayHappen(err) {
		return err
	}
	return nil
}

// write writes to the storage for some time, or until the holder has lost the lock.
func (h *holder) write(l *client.Lock, hold time.Duration) error {
	for end := boottime.Now() + hold; ; time.Sleep(writeRest) {
		m := message{Lock: l.Path(), Token: l.Token(), Time: boottime.Now()}
		if l.Context().Err() != nil {
			m.Time = 0
			return h.out.Encode(m)
		}
		// The holder had the lock at that time, even if it is stopped here.
		if err := h.out.Encode(m); err != nil {
			return err
		}
		var accepted bool
		if err := h.in.Decode(&accepted); err != nil || m.Time >= end {
			return err
		}
	}
}

// mayHappen reports whether a client must expect err when it was stopped, or when servers fail.
func mayHappen(err error) bool {
	for _, e := range []error{client.ErrSessionExpired, client.ErrNoSession, client.ErrLocked, client.ErrUnknownOutcome, client.ErrReadOnly, context.DeadlineExceeded} {
		if errors.Is(err, e) {
			return true
		}
	}
	lost, answer := new(client.ConnError), new(client.Error)
	return errors.As(err, &lost) && !errors.Is(err, client.ErrProtocol) || errors.As(err, &answer) && answer.Code == client.Other
}
