// Package cause says why a lock, a master or a registration has ended: why a file of a session or a lease was deleted.
package cause

import (
	"slices"
	"strconv"
	"strings"
)

// A Cause is a part of the author of a deletion, so whoever may read the file learns the cause. The zero Cause is none.
type Cause struct {
	Kind   string `json:"kind"`
	Detail string `json:"detail,omitempty"` // depends on the kind
}

// The kinds that only a node determines.
const (
	Expired  = "expired"  // the detail is for how long the session was not renewed, at least
	Broken   = "broken"   // the detail is the user or the host that has marked the session, if known
	Recovery = "recovery" // sessions were suspended
)

// The kinds that a client may claim.
const (
	Released    = "released"  // the holder has given no other reason
	Finished    = "finished"  // the program was expected to exit; the detail is its status
	Exited      = "exit"      // the program was expected to keep running; the detail is its status
	Signaled    = "signal"    // the detail is the number of the signal that has ended the program
	CheckFailed = "check"     // a master has resigned, because its health check has failed
	Unhealthy   = "unhealthy" // a registration is withdrawn while its health check fails
	Stopped     = "stopped"   // doozer was told to stop
	Killed      = "killed"    // doozer has died, and its watchdog has ended the program
	Unrenewed   = "unrenewed" // the holder has given up, because no renewal came in time
)

var (
	plainClaims    = []string{Released, CheckFailed, Unhealthy, Stopped, Killed, Unrenewed}
	numberedClaims = []string{Finished, Exited, Signaled}

	// Kinds has all kinds.
	Kinds = slices.Concat([]string{Expired, Broken, Recovery}, plainClaims, numberedClaims)

	// KindsOfLeases has the kinds with which a lease of etcd can end.
	KindsOfLeases = []string{Expired, Broken, Recovery, Released}
)

// Numbered returns a cause whose detail is a status or a signal.
func Numbered(kind string, number int) Cause { return Cause{kind, strconv.Itoa(number)} }

// Encode returns KIND or KIND=DETAIL.
func (c Cause) Encode() string {
	if c.Detail == "" {
		return c.Kind
	}
	return c.Kind + "=" + c.Detail
}

// Parse is the reverse of Encode, for what a node has recorded. It keeps the kinds of later releases.
func Parse(text string) Cause {
	kind, detail, _ := strings.Cut(text, "=")
	return Cause{kind, detail}
}

// ParseClaim is Parse for a request. It passes on no text of the client. An invalid claim gives no cause, and no error:
// the request must still free its locks.
func ParseClaim(text string) Cause {
	c := Parse(text)
	number, err := strconv.ParseUint(c.Detail, 10, 8)
	switch {
	case slices.Contains(plainClaims, c.Kind):
		return Cause{Kind: c.Kind}
	case slices.Contains(numberedClaims, c.Kind) && err == nil:
		return Numbered(c.Kind, int(number))
	}
	return Cause{}
}

// String returns the cause for people, or "" if there is none.
func (c Cause) String() string {
	switch c.Kind {
	case Expired:
		return "expired: not renewed for " + c.Detail
	case Broken:
		if c.Detail != "" {
			return "broken by " + c.Detail
		}
	case Recovery:
		return "lost in a recovery"
	case Finished:
		return "the program finished with status " + c.Detail
	case Exited:
		return "the program exited with status " + c.Detail
	case Signaled:
		return "the program was ended by signal " + c.Detail
	case CheckFailed:
		return "resigned: the check failed"
	case Unhealthy:
		return "withdrawn: the check failed"
	case Killed:
		return "doozer was killed"
	case Unrenewed:
		return "given up: not renewed in time"
	}
	return c.Encode()
}
