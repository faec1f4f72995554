package client

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/wire"
)

// maxHeldAhead is how many requests for the files of sessions Sessions has in progress.
const maxHeldAhead = 64

// SessionInfo describes a session for operators.
type SessionInfo struct {
	ID     string
	User   string    // to whom it belongs; "" if it was opened with a secret, or without
	Owner  string    // who has opened it, in its own words
	Addr   string    // from where
	Since  time.Time // when
	TTL    time.Duration
	Marked bool     // it was marked to end, see Client.MarkSession
	Files  []string // the paths of the files that are bound to it
}

// Sessions returns all sessions, in the order of their ids. They may change while the client asks for their files.
// The leases of etcd's clients count as sessions, with their first 256 keys.
func (c *Client) Sessions(ctx context.Context) ([]SessionInfo, error) {
	var sessions []SessionInfo
	for file, err := range c.Walk(ctx, ctl.SessionDir+"*", Now) {
		if err != nil {
			return nil, err
		}
		s := ctl.ParseSession(file.Body)
		sessions = append(sessions, SessionInfo{
			ID:   strings.TrimPrefix(file.Path, ctl.SessionDir),
			User: s.User, Owner: s.Owner, Addr: s.Addr, Since: s.Since, TTL: s.TTL, Marked: s.Marked,
		})
	}
	for file, err := range c.Walk(ctx, keyspace.LeaseDir+"*", Now) {
		if errors.Is(err, ErrPermission) { // users see their leases only on etcd's port
			break
		}
		if err != nil {
			return nil, err
		}
		if l, ok := keyspace.ParseLease(file.Path, file.Body); ok {
			sessions = append(sessions, SessionInfo{
				ID:   strings.TrimPrefix(file.Path, keyspace.LeaseDir),
				User: l.User, Owner: "etcd client", Addr: l.Addr, Since: file.Time, TTL: time.Duration(l.TTL) * time.Second, Marked: l.Marked,
			})
		}
	}
	slices.SortFunc(sessions, func(a, b SessionInfo) int { return strings.Compare(a.ID, b.ID) })
	return c.addFiles(ctx, sessions)
}

// addFiles asks for the files of the sessions, and leaves out those that have ended meanwhile.
func (c *Client) addFiles(ctx context.Context, sessions []SessionInfo) (living []SessionInfo, err error) {
	var requested []*operation
	defer func() {
		for _, op := range requested {
			op.call.cn.abandon(op.call)
		}
	}()
	for i, s := range sessions {
		for next := i + len(requested); len(requested) < maxHeldAhead && next < len(sessions); next++ {
			op, err := c.begin(ctx, sessionRequest(wire.Request_HELD, sessions[next].ID))
			if err != nil {
				return nil, err
			}
			requested = append(requested, op)
		}
		op := requested[0]
		requested = requested[1:]
		resp, err := c.finish(ctx, op)
		if errors.Is(err, ErrNoSession) {
			continue
		}
		if err != nil {
			return nil, err
		}
		s.Files = heldFiles(resp)
		living = append(living, s)
	}
	return living, nil
}

// MarkSession makes a session end after its TTL: it is not renewed any more. Its owner learns that at the next renewal. For one's own
// session, call [Session.Close].
func (c *Client) MarkSession(ctx context.Context, id string) error {
	_, err := c.do(ctx, sessionRequest(wire.Request_MARK, id))
	return err
}

func sessionRequest(verb wire.Request_Verb, id string) *wire.Request {
	return &wire.Request{Verb: verb.Enum(), Session: &id}
}

// heldFiles returns the paths in the response to a HELD.
func heldFiles(resp *wire.Response) (paths []string) {
	for line := range strings.Lines(string(resp.GetValue())) {
		paths = append(paths, strings.TrimSuffix(line, "\n"))
	}
	return paths
}
