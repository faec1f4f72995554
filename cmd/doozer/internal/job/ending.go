package job

import (
	"context"
	"errors"
	"os"
	"sync/atomic"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/doozer/internal/leased"
	"github.com/ha/doozerd/internal/cause"
	"github.com/ha/doozerd/internal/wire"
)

// statusNotExecutable is the status that a shell reports for a program that it cannot start.
const statusNotExecutable = 126

// An ending keeps the first cause of a job's end, because later ones follow from the first.
type ending struct{ first atomic.Pointer[cause.Cause] }

func (e *ending) note(c cause.Cause) { e.first.CompareAndSwap(nil, &c) }

// or returns the cause, or one of this kind if the job has not ended.
func (e *ending) or(kind string) cause.Cause {
	if c := e.first.Load(); c != nil {
		return *c
	}
	return cause.Cause{Kind: kind}
}

// claiming returns a context whose END or DEL names the cause, or else the given kind.
func (e *ending) claiming(ctx context.Context, kind string) context.Context {
	return wire.WithClaim(ctx, e.or(kind))
}

func (j *job) noteStop() { j.ending.note(cause.Cause{Kind: cause.Stopped}) }

// noteExit is called when the program has ended. One of status and signal is 0.
func (j *job) noteExit(status, signal int) {
	switch {
	case j.IsStandIn: // its status says nothing about the service
		j.ending.note(cause.Cause{Kind: cause.Released})
	case signal != 0:
		j.ending.note(cause.Numbered(cause.Signaled, signal))
	case status == 0 || j.command == lockCommand:
		j.ending.note(cause.Numbered(cause.Finished, status))
	default:
		j.ending.note(cause.Numbered(cause.Exited, status))
	}
}

// noteUnstarted takes the result of [leased.Run], in case the program has never run.
func (j *job) noteUnstarted(err error) {
	switch {
	case errors.As(err, new(leased.SignalError)):
		j.noteStop()
	case errors.As(err, new(*os.PathError)):
		j.noteExit(statusNotExecutable, 0)
	}
}

// noteLoss replaces the cause when doozer has ended the program of a lock, whose status then says nothing. The cluster
// itself knows of a mark or a recovery.
func (j *job) noteLoss(held context.Context, hasResigned bool) {
	kind := cause.Unrenewed
	switch {
	case hasResigned:
		kind = cause.CheckFailed
	case errors.Is(context.Cause(held), client.ErrLockLost): // the file is gone already
		kind = cause.Released
	}
	j.ending.first.Store(&cause.Cause{Kind: kind})
}
