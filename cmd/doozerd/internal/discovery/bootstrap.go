package discovery

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/sys/socket"
)

// A bootstrap finds a member of the cluster by the DzNS, or makes this node the one that
// creates the cluster.
type bootstrap struct {
	Config
	answered  bool // the DzNS has answered before
	restarted bool // the DzNS was out of reach a moment ago, and may have lost its data
}

// run returns the address of a member, or "" if this node is to create the cluster. It waits
// for a DzNS that is starting.
func (b *bootstrap) run(ctx context.Context) (member string, err error) {
	starting, cancel := context.WithTimeout(ctx, dznsStartTimeout)
	defer cancel()
	for logged := false; ; logged = true {
		member, err = b.attempt(ctx, starting)
		if err == nil {
			return member, nil
		}
		if !b.mayServeSoon(ctx, err) {
			return "", b.explain(err)
		}
		if !logged {
			b.Log.Info("waiting for the DzNS, which cannot serve yet", "cause", err)
		}
		select {
		case <-time.After(dznsStartPoll):
		case <-starting.Done():
			return "", fmt.Errorf("the DzNS is there, and did not serve for %v: see what its log says (%w)", dznsStartTimeout, err)
		}
	}
}

// attempt asks the DzNS once. If the DzNS has no majority, it waits for one until starting
// ends.
func (b *bootstrap) attempt(ctx, starting context.Context) (member string, err error) {
	c, err := b.dialDzNS(ctx)
	if err != nil {
		return "", err
	}
	defer c.Close()
	b.answered = true
	timeout := time.Duration(0)
	if b.restarted {
		timeout = relistTimeout
		b.Log.Info("the DzNS may have lost its data: waiting for the voters of the cluster to register again", "time", timeout)
	}
	if member, err := b.awaitMember(ctx, c, timeout); err != nil || member != "" {
		return member, err
	}
	if err := c.Nop(starting); err != nil && !errors.Is(err, client.ErrPermission) { // the next write reports a wrong secret
		return "", fmt.Errorf("the DzNS takes no writes: %w", err)
	}
	won, err := b.becomeCreator(ctx, c)
	if err != nil || won {
		return "", err
	}
	member, err = b.awaitMember(ctx, c, creatorTimeout)
	if err == nil && member == "" {
		err = fmt.Errorf("cluster %q was booted before, but no member of it answers: if it is dead, "+
			"delete %s at the DzNS and start again", b.Cluster, b.creatorPath())
	}
	return member, err
}

// mayServeSoon reports whether a DzNS that failed with err may serve soon. It may be starting
// or restarting, have no majority, or be an observer. If it has never answered, it counts as
// starting only if it accepts connections.
func (b *bootstrap) mayServeSoon(ctx context.Context, err error) bool {
	var answer *client.Error
	var lost *client.ConnError
	switch {
	case ctx.Err() != nil, errors.Is(err, client.ErrPermission):
		return false
	case errors.As(err, &answer):
		return answer.Code == client.ReadOnly || answer.Code == client.Other
	case !errors.As(err, &lost):
		return errors.Is(err, context.DeadlineExceeded)
	}
	b.restarted = true
	dzns := b.DzNS()
	return b.answered || socket.ClosedByServer(err) && speaksTLS(ctx, dzns.Addrs) == (dzns.TLS != nil)
}

// explain adds what to do if no DzNS was found.
func (b *bootstrap) explain(err error) error {
	if b.answered || errors.Is(err, client.ErrPermission) {
		return err
	}
	remedy := "start it first, or give the address of one that runs"
	if b.DzNS().TLS == nil {
		remedy += ", and -tlsboot if it speaks TLS"
	}
	return fmt.Errorf("no DzNS answers: %s (%w)", remedy, err)
}

// awaitMember returns a registered member that answers, or "" if there is none until timeout.
// It looks at least once.
func (b *bootstrap) awaitMember(ctx context.Context, c *client.Client, timeout time.Duration) (member string, err error) {
	expired := time.After(timeout)
	for {
		addrs, err := b.registeredAddrs(ctx, c)
		if err != nil {
			return "", err
		}
		if member := b.findMember(ctx, addrs); member != "" {
			return member, nil
		}
		select {
		case <-time.After(min(timeout, creatorPoll)):
		case <-ctx.Done():
			return "", ctx.Err()
		}
		select {
		case <-expired:
			return "", nil
		default:
		}
	}
}

// becomeCreator registers this node, and then tries to write its id to the creator's file. If
// another node was faster, this one is removed again.
func (b *bootstrap) becomeCreator(ctx context.Context, c *client.Client) (won bool, err error) {
	_, rev, err := createFile(ctx, c, b.ownPath(), b.Addr)
	if err != nil {
		return false, err
	}
	creator, _, err := createFile(ctx, c, b.creatorPath(), b.ID)
	if err == nil && creator == b.ID {
		return true, nil
	}
	if delErr := c.Del(ctx, b.ownPath(), rev); err == nil && delErr != nil {
		err = fmt.Errorf("delete %s: %w", b.ownPath(), delErr)
	}
	return false, err
}

// createFile writes a file unless it exists, and returns its body and rev then. It reads the
// file if the answer to the write was lost. If it returns client.ErrUnknownOutcome or
// client.ErrNotStored, the write may take effect, and the caller may repeat the call.
func createFile(ctx context.Context, c *client.Client, path, body string) (current string, rev int64, err error) {
	rev, setErr := c.Set(ctx, path, client.Missing, []byte(body))
	if setErr == nil {
		return body, rev, nil
	}
	if !errors.Is(setErr, client.ErrRevMismatch) && !errors.Is(setErr, client.ErrUnknownOutcome) {
		return "", 0, fmt.Errorf("write %s: %w", path, setErr)
	}
	found, rev, err := c.Get(ctx, path, client.Now)
	switch {
	case err != nil:
		return "", 0, fmt.Errorf("read %s: %w", path, err)
	case rev == client.Missing:
		return "", 0, fmt.Errorf("write %s: %w", path, setErr)
	}
	return string(found), rev, nil
}
