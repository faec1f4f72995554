package etcd

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/store"
)

var (
	errNotOneFile = status.Errorf(codes.FailedPrecondition, "doozerd: somebody has put a directory at the place of a key or of %s", etcdfile.Dir)
	errSuspended  = status.Errorf(codes.Unavailable, "doozerd: %s after an escape or a recovery, and so are leases of up to %d seconds: "+
		"clients of lost servers may still have locks", ctl.SessionsSuspended, keyspace.ShortTTL)
)

var refusals = []struct{ cause, answer error }{
	{keyspace.ErrCompacted, rpctypes.ErrGRPCCompacted},
	{keyspace.ErrFuture, rpctypes.ErrGRPCFutureRev},
	{keyspace.ErrNoKey, rpctypes.ErrGRPCKeyNotFound},
	{keyspace.ErrBadKey, errLongKey},
	{keyspace.ErrNoLease, rpctypes.ErrGRPCLeaseNotFound},
	{keyspace.ErrLeaseExists, rpctypes.ErrGRPCLeaseExist},
	{keyspace.ErrSuspended, errSuspended},
	{store.ErrNoSession, rpctypes.ErrGRPCLeaseNotFound},
	{store.ErrRevoked, rpctypes.ErrGRPCPermissionDenied},
	{store.ErrIsDir, errNotOneFile},
	{store.ErrNotDir, errNotOneFile},
}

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

// propose proposes t and waits for its result. Below level 3, the node raises the level first.
func (s *service) propose(ctx context.Context, t *keyspace.Txn) (*keyspace.Result, error) {
	for {
		result, err := s.proposeOnce(ctx, t)
		if !errors.Is(err, store.ErrRevoked) {
			return result, err
		}
		if ctx = s.permitted(ctx); ctx == nil {
			return nil, err
		}
	}
}

func (s *service) proposeOnce(ctx context.Context, t *keyspace.Txn) (*keyspace.Result, error) {
	return await(ctx, func(done func(*keyspace.Result, error)) {
		begin := time.Now()
		err := s.config.Node.ProposeKeys(ctx, access.EnvelopeOf(ctx), t, func(r *keyspace.Result, err error) {
			if refusalOf(err) != nil {
				s.config.Times.Wrote(begin, err, nil)
			} else {
				s.config.Times.Wrote(begin, nil, err)
			}
			done(r, err)
		})
		if err != nil {
			done(nil, err)
		}
	})
}

// refusalOf returns the answer for an error of the store, or nil if err is none.
func refusalOf(err error) error {
	for _, r := range refusals {
		if errors.Is(err, r.cause) {
			return r.answer
		}
	}
	return nil
}

// nodeError returns the error of a node as one of gRPC.
func nodeError(err error) error {
	switch {
	case err == nil:
		return nil
	case status.Code(err) != codes.Unknown: // it is one already
		return err
	case isDenied(err):
		return rpctypes.ErrGRPCPermissionDenied
	case refusalOf(err) != nil:
		return refusalOf(err)
	case backend.IsTimeout(err):
		return rpctypes.ErrGRPCTimeout
	case backend.IsNoSpace(err):
		return rpctypes.ErrGRPCNoSpace // clients compare the text, so the status has the limit and the remedy
	}
	return status.Error(codes.Unavailable, "doozerd: "+err.Error())
}
