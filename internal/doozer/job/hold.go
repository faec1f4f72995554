package job

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/doozer/console"
	"github.com/ha/doozerd/internal/doozer/leased"
)

// holdPause is the time after which hold tries again to create its file.
const holdPause = time.Second

// forever is longer than any program runs.
const forever = 100 * 365 * 24 * time.Hour

// A heldFile is a file that is there as long as a program runs.
type heldFile struct {
	*job
	console.FailureLog
	session *client.Session // nil: none
	ended   chan struct{}   // closed when somebody has ended the session
}

// Hold runs a program, and sets its file whenever that is missing. The errors are those of [leased.Run].
func Hold(ctx context.Context, cl *client.Client, config Config) error {
	h := heldFile{job: &job{config, cl}, FailureLog: console.FailureLog{Stderr: config.Console.Stderr}, ended: make(chan struct{})}
	defer h.leave()
	rev, err := h.create(ctx)
	switch {
	case isOutage(err) && ctx.Err() == nil: // the program matters more than its file, which comes later
		h.LogFailure(fmt.Errorf("%s is missing: %w", h.Path, err))
	case err != nil:
		return console.EndOf(ctx, err)
	}
	session := h.session                                            // the keeper may change it
	keeping, stop := context.WithCancel(context.WithoutCancel(ctx)) // signals are for the program
	var keeper sync.WaitGroup
	keeper.Go(func() { h.keep(keeping) })
	defer keeper.Wait()
	defer stop()
	watchdog := h.Watchdog
	if session != nil {
		watchdog = append(watchdog, session.ID()) // if the keeper has opened another one, its file stays for the ttl after a kill -9
	}
	return h.run(ctx, rev, session, leased.Lease{
		Remaining: func() time.Duration { return forever },
		Lost:      h.ended,
		Cause:     func() error { return h.lostError(client.ErrNoSession) },
		Watchdog:  watchdog,
	})
}

// leave ends the session, if there is one.
func (h *heldFile) leave() {
	if h.session != nil {
		h.endSession(h.session)
		h.session = nil
	}
}

// forgetSession stops renewing the session, and does not end it. A new cluster does not know it, and that must not look as if somebody had
// ended it.
func (h *heldFile) forgetSession() {
	if h.session != nil {
		noTime, cancel := context.WithCancel(context.Background())
		cancel()
		_ = h.session.Close(noTime)
		h.session = nil
	}
}

// create sets the file. It opens a session before, unless there is one.
func (h *heldFile) create(ctx context.Context) (rev int64, err error) {
	if h.session == nil || h.session.Context().Err() != nil {
		s, err := h.openSession(ctx)
		if err != nil {
			return client.Missing, err
		}
		h.session = s
	}
	err = h.Limited(ctx, func(ctx context.Context) error {
		rev, err = h.session.Set(ctx, h.Path, client.Clobber, h.Body)
		return err
	})
	return rev, err
}

// keep creates the file again whenever it is missing, until ctx ends or somebody ends the session.
func (h *heldFile) keep(ctx context.Context) {
	for ctx.Err() == nil {
		err := h.awaitLoss(ctx)
		if h.session != nil && errors.Is(context.Cause(h.session.Context()), client.ErrNoSession) {
			close(h.ended)
			return
		}
		if err == nil {
			_, err = h.create(ctx)
		}
		if errors.Is(err, client.ErrNewCluster) {
			h.forgetSession()
			h.client.StartOver()
		}
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			h.LogFailure(nil)
			continue
		}
		h.LogFailure(fmt.Errorf("%s may be missing: %w", h.Path, err))
		select {
		case <-time.After(holdPause):
		case <-ctx.Done():
		}
	}
}

// awaitLoss returns nil when the file is missing or the session has ended.
func (h *heldFile) awaitLoss(ctx context.Context) error {
	if h.session == nil {
		return nil
	}
	lives := h.session.Context()
	watching, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(lives, stop)()
	exists := false
	for ev, err := range h.client.WatchState(watching, h.Path) {
		switch {
		case lives.Err() != nil:
			return nil
		case err != nil:
			return err
		case ev.IsSet():
			exists = true
		case ev.IsDel(), !exists: // !exists: the state has ended without the file
			return nil
		}
	}
	return nil
}
