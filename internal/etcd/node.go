package etcd

import (
	"cmp"
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ha/doozerd/internal/etcd/etcdfile"
	"github.com/ha/doozerd/store"
)

// Node is the node that a server serves. All methods are as in package server.
type Node interface {
	ID() string
	Store() *store.Store
	Writable() bool
	Barrier(ctx context.Context, done func(error)) error
	Propose(ctx context.Context, m store.Mutation, done func(store.Event, error)) error
	Transact(ctx context.Context, t store.Transaction, done func(store.Event, error)) error

	OpenSession(id string, ttl time.Duration, owner, addr string, done func(rev int64, err error))
	RenewSession(id string, done func(ttl time.Duration, err error))
	EndSession(id string, done func(error))

	// Request asks for a change of this node's files in /ctl. The request may be lost.
	Request(m store.Mutation)

	// Cluster returns the id of the cluster.
	Cluster() string
}

var (
	errSessionFull = status.Errorf(codes.ResourceExhausted, "doozerd: too many keys for one lease: it can have %d files, and a key may need two", store.MaxSessionFiles)
	errNotOneFile  = status.Errorf(codes.FailedPrecondition, "doozerd: somebody has put a directory at the place of a key or of %s", etcdfile.Dir)
	errDoneUnread  = status.Error(codes.Unavailable, "doozerd: the transaction has happened, but what it has read is no longer in history")
)

// await calls begin, and waits for the one call of its argument.
func await[T any](ctx context.Context, begin func(done func(T, error))) (T, error) {
	type result struct {
		value T
		err   error
	}
	c := make(chan result, 1)
	begin(func(value T, err error) { c <- result{value, err} })
	select {
	case r := <-c:
		return r.value, r.err
	case <-ctx.Done():
		var none T
		return none, status.FromContextError(ctx.Err()).Err()
	}
}

// barrier returns when this node has everything that was decided before the call.
func (s *service) barrier(ctx context.Context) error {
	_, err := await(ctx, func(done func(any, error)) {
		begin := time.Now()
		err := s.config.Node.Barrier(ctx, func(err error) {
			s.config.Times.Passed(begin, err)
			done(nil, err)
		})
		if err != nil {
			done(nil, err)
		}
	})
	return nodeError(err)
}

// transact proposes t, and returns its last rev. The error is [store.ErrRevMismatch] if a guard has failed.
func (s *service) transact(ctx context.Context, t store.Transaction) (rev int64, err error) {
	if err := t.Validate(); err != nil {
		return 0, rpctypes.ErrGRPCTooManyOps // the rest is valid
	}
	rev, err = await(ctx, func(done func(int64, error)) {
		begin := time.Now()
		err := s.config.Node.Transact(ctx, t, func(e store.Event, err error) {
			s.config.Times.Wrote(begin, e.Err, err)
			done(e.Rev, cmp.Or(err, e.Err))
		})
		if err != nil {
			done(0, err)
		}
	})
	switch {
	case err == nil:
		return rev, nil
	case errors.Is(err, store.ErrRevMismatch):
		return 0, store.ErrRevMismatch
	case errors.Is(err, store.ErrSessionFull):
		return 0, errSessionFull
	case errors.Is(err, store.ErrIsDir), errors.Is(err, store.ErrNotDir):
		return 0, errNotOneFile
	}
	return 0, nodeError(err)
}

// nodeError returns the error of a node as one of gRPC.
func nodeError(err error) error {
	var timeout interface{ Timeout() bool }
	var quota interface{ NoSpace() bool }
	switch {
	case err == nil:
		return nil
	case status.Code(err) != codes.Unknown: // it is one already
		return err
	case isDenied(err):
		return rpctypes.ErrGRPCPermissionDenied
	case errors.Is(err, store.ErrNoSession):
		return rpctypes.ErrGRPCLeaseNotFound
	case errors.As(err, &timeout) && timeout.Timeout():
		return rpctypes.ErrGRPCTimeout
	case errors.As(err, &quota) && quota.NoSpace():
		return rpctypes.ErrGRPCNoSpace // clients compare the text, so the status has the limit and the remedy
	}
	return status.Error(codes.Unavailable, "doozerd: "+err.Error())
}
