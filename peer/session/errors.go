package session

import (
	"fmt"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// ErrNoSession reports a session that does not exist, or will end because somebody has marked it.
var ErrNoSession error = noSessionError{}

type noSessionError struct{}

func (noSessionError) Error() string { return "no such session" }

// NoSession marks the error for package server.
func (noSessionError) NoSession() bool { return true }

// A refusal reports a request that was not done. Another one, or another server, may succeed.
type refusal string

func (r refusal) Error() string { return string(r) }

// Forbidden marks the error for package server, which sends the text to the client.
func (refusal) Forbidden() bool { return true }

var (
	errNotRenewed = refusal("not renewed: the voter in charge of sessions does not answer")
	errTooMany    = refusal(fmt.Sprintf("too many sessions: the limit is %d", MaxSessions))
	errWaiting    = refusal(fmt.Sprintf("too many renewals wait: the limit is %d", MaxRenewals))
	errLimited    = refusal(fmt.Sprintf(ctl.SessionsSuspended+" for up to %v if their ttl is above %v: not all voters have applied yet that there are longer ones", Settled, ctl.DefaultTTL))
)

// errSuspended returns why no session can be opened while sessions are suspended.
func errSuspended(tree *store.Snapshot) error {
	return refusal(fmt.Sprintf(ctl.SessionsSuspended+" for %v after an escape or a recovery, because clients of lost servers may still have locks", suspensionOf(tree)))
}
