package session

import (
	"fmt"
	"time"

	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// ErrNoSession reports a session that does not exist, or will end because somebody has marked it.
var ErrNoSession error = backend.NoSessionError("no such session")

var (
	errNotRenewed = backend.ForbiddenError("not renewed: the voter in charge of sessions does not answer")
	errTooMany    = backend.ForbiddenError(fmt.Sprintf("too many sessions: the limit is %d", MaxSessions))
	errWaiting    = backend.ForbiddenError(fmt.Sprintf("too many renewals wait: the limit is %d", MaxRenewals))
	errLimited    = backend.ForbiddenError(fmt.Sprintf(ctl.SessionsSuspended+" for up to %v if their ttl is above %v: not all voters have applied yet that there are longer ones", Settled, ctl.DefaultTTL))
)

func errTooShort(ttl, shortest, fill time.Duration) error {
	return backend.ForbiddenError(fmt.Sprintf("a ttl of %v is too short for servers with -fill %v: use at least %v", ttl, fill.Seconds(), shortest))
}

// errSuspended returns why no session can be opened while sessions are suspended.
func errSuspended(tree *store.Snapshot) error {
	return backend.ForbiddenError(fmt.Sprintf(ctl.SessionsSuspended+" for %v after an escape or a recovery, because clients of lost servers may still have locks", suspensionOf(tree)))
}
