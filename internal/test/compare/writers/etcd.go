package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/ha/doozerd/internal/test/compare/writers/verdict"
)

// leaseSeconds outlasts the requests of a session, because nothing renews its lease.
const leaseSeconds = 120

var errComparison = errors.New("the comparison has failed")

type etcdStore struct{}

func (etcdStore) addrs() []string { return strings.Split(os.Getenv("ETCDCTL_ENDPOINTS"), ",") }

func (etcdStore) dial(_ context.Context, addrs []string) (connection, error) {
	c, err := etcd.New(etcd.Config{Endpoints: addrs, Logger: zap.NewNop()})
	return etcdConnection{c}, err
}

// put returns no rev, because etcdctl prints none.
func (etcdStore) put(ctx context.Context, path, body string) (int64, error) {
	if out, err := exec.CommandContext(ctx, "etcdctl", "put", path, body).CombinedOutput(); err != nil {
		return 0, fmt.Errorf("%w: %q", err, out)
	}
	return 0, nil
}

func (etcdStore) outcome(err error) verdict.Outcome {
	if errors.Is(err, errComparison) {
		return verdict.Conflict
	}
	return verdict.Unknown
}

type etcdConnection struct{ *etcd.Client }

// get reads what the server has, as doozerd's does.
func (c etcdConnection) get(ctx context.Context, path string) (int64, error) {
	r, err := c.Get(ctx, path, etcd.WithSerializable())
	if err != nil || len(r.Kvs) == 0 {
		return 0, err
	}
	return r.Kvs[0].ModRevision, nil
}

func (c etcdConnection) put(ctx context.Context, path, body string) (int64, error) {
	r, err := c.Put(ctx, path, body)
	if err != nil {
		return 0, err
	}
	return r.Header.Revision, nil
}

func (c etcdConnection) replace(ctx context.Context, path string, base int64, body string) (int64, error) {
	return c.putIf(ctx, path, base, body)
}

func (c etcdConnection) putIf(ctx context.Context, path string, base int64, body string, options ...etcd.OpOption) (int64, error) {
	r, err := c.Txn(ctx).If(etcd.Compare(etcd.ModRevision(path), "=", base)).Then(etcd.OpPut(path, body, options...)).Commit()
	switch {
	case err != nil:
		return 0, err
	case !r.Succeeded:
		return 0, errComparison
	}
	return r.Header.Revision, nil
}

func (c etcdConnection) del(ctx context.Context, path string) error {
	_, err := c.Delete(ctx, path)
	return err
}

func (c etcdConnection) history(ctx context.Context, dir string, after, last int64) (events []verdict.Event, _ error) {
	for r := range c.Watch(ctx, dir+"/", etcd.WithPrefix(), etcd.WithRev(after+1)) {
		for _, e := range r.Events {
			if e.Kv.ModRevision >= last {
				return events, nil
			}
			change := verdict.Change{Path: string(e.Kv.Key), Body: string(e.Kv.Value), IsDel: e.Type == etcd.EventTypeDelete}
			events = append(events, verdict.Event{Change: change, Rev: e.Kv.ModRevision})
		}
	}
	return nil, errWatchEnded
}

func (c etcdConnection) openSession(ctx context.Context) (session, error) {
	r, err := c.Grant(ctx, leaseSeconds)
	if err != nil {
		return nil, err
	}
	return &etcdSession{conn: c, lease: r.ID}, nil
}

type etcdSession struct {
	conn  etcdConnection
	lease etcd.LeaseID
	path  string // of its lock
}

func (s *etcdSession) lock(ctx context.Context, path, body string) (int64, error) {
	s.path = path
	return s.conn.putIf(ctx, path, 0, body, etcd.WithLease(s.lease))
}

func (s *etcdSession) unlock(ctx context.Context) error { return s.conn.del(ctx, s.path) }

func (s *etcdSession) end(ctx context.Context) error {
	_, err := s.conn.Revoke(ctx, s.lease)
	return err
}
