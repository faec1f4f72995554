package etcd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/server/etcd/internal/level2"
	"github.com/ha/doozerd/store"
)

// This file serves clusters below level 3. A request that they cannot serve raises the level.

// errRaised reports that the cluster has level 3, and that the request is still to be done.
var errRaised = errors.New("the level is raised")

// deleteStep is how many keys of a range one transaction deletes.
const deleteStep = 100

// raise raises the level, and returns errRaised if it has.
func (s *service) raise(ctx context.Context) error {
	_, err := await(ctx, func(done func(any, error)) {
		if err := s.config.Node.RaiseLevel(ctx, func(err error) { done(nil, err) }); err != nil {
			done(nil, err)
		}
	})
	if backend.IsForbidden(err) {
		return status.Error(codes.FailedPrecondition, "doozerd: the request needs level 3: "+err.Error())
	}
	return cmp.Or(err, errRaised)
}

// executeAtLevel2 plans t on the newest tree and proposes the plan, until no other write comes between.
func (s *service) executeAtLevel2(ctx context.Context, t *keyspace.Txn) (*keyspace.Result, error) {
	for current := false; ; {
		tree := s.store.Snapshot()
		if tree.HasLevel3() {
			return nil, errRaised
		}
		p, err := level2.View{Store: s.store, Tree: tree}.Plan(t)
		last := tree.Rev()
		switch {
		case err == nil && len(p.Changes) > 0:
			last, err = s.transact(ctx, p.Changes)
		case !current: // no guard would notice that this node is behind
			if err := s.barrier(ctx); err != nil {
				return nil, err
			}
			current = true
			continue
		}
		switch {
		case errors.Is(err, store.ErrRevMismatch), errors.Is(err, store.ErrNoSession) && s.hasLevel3():
			current = false
			continue
		case errors.Is(err, level2.ErrNeedsLevel3), errors.Is(err, store.ErrSessionFull):
			return nil, s.raise(ctx)
		case err != nil:
			return nil, err
		}
		result, err := p.Result(last)
		if err != nil {
			return nil, unanswered(err)
		}
		return result, nil
	}
}

// transact proposes t, and returns its last rev.
func (s *service) transact(ctx context.Context, t store.Transaction) (rev int64, err error) {
	return await(ctx, func(done func(int64, error)) {
		begin := time.Now()
		err := s.config.Node.Transact(ctx, t, func(e store.Event, err error) {
			s.config.Times.Wrote(begin, e.Err, err)
			done(e.Rev, cmp.Or(err, e.Err))
		})
		if err != nil {
			done(0, err)
		}
	})
}

// deleteAtLevel2 deletes a large range in steps, as release 1.2.0 does, so that it does not raise the level. It lists the
// range once.
func (s *service) deleteAtLevel2(ctx context.Context, t *keyspace.Txn) (*keyspace.Result, error) {
	if err := s.barrier(ctx); err != nil { // this node may not have a key that another one has just written
		return nil, err
	}
	r := t.Then[0].Range
	keys, err := s.view().At(0, r)
	if err != nil || keys.Count(r) <= deleteStep {
		return s.execute(ctx, t)
	}
	var ops []keyspace.Op
	for k := range keys.Ascend(r) {
		ops = append(ops, keyspace.Op{Kind: keyspace.Delete, Range: keyspace.Range{Key: k.Key}})
	}
	var all keyspace.Result
	for step := range slices.Chunk(ops, deleteStep) {
		result, err := s.execute(ctx, keyspace.Do(step...))
		if err != nil {
			return nil, err
		}
		for _, op := range result.Ops {
			all.Revision, all.Prev = op.Revision, append(all.Prev, op.Prev...)
		}
	}
	return &keyspace.Result{Ops: []keyspace.Result{all}}, nil
}

func (s *service) grantAtLevel2(ctx context.Context, l keyspace.Lease) error {
	session := ctl.Session{TTL: time.Duration(l.TTL) * time.Second, Owner: "etcd client", Addr: l.Addr}
	switch {
	case s.hasLevel3():
		return errRaised
	case session.TTL > ctl.MaxTTL:
		return s.raise(ctx)
	}
	_, err := await(ctx, func(done func(int64, error)) {
		s.rightsOf(ctx).OpenSession(s.config.Node, level2.SessionOf(l.ID), session, done)
	})
	switch {
	case !errors.Is(err, store.ErrRevMismatch):
		return err
	case s.hasLevel3():
		return errRaised
	}
	return keyspace.ErrLeaseExists
}

func (s *service) revokeAtLevel2(ctx context.Context, id int64) (*keyspace.Result, error) {
	if s.hasLevel3() {
		return nil, errRaised
	}
	if _, err := s.latestLease(ctx, id); err != nil {
		return nil, err
	}
	_, err := await(ctx, func(done func(any, error)) {
		s.rightsOf(ctx).EndSession(s.config.Node, level2.SessionOf(id), func(err error) { done(nil, err) })
	})
	if _, remains := s.view().Lease(id); remains && s.hasLevel3() {
		return nil, errRaised
	}
	return &keyspace.Result{Revision: s.revision()}, err
}

func (s *service) renewAtLevel2(ctx context.Context, id int64) (time.Duration, error) {
	if s.hasLevel3() {
		return 0, errRaised
	}
	ttl, err := askLeader(ctx, s.config.Node.RenewSessions, []string{level2.SessionOf(id)})
	if err != nil && !errors.Is(err, keyspace.ErrNoLease) {
		return 0, err
	}
	// The session leader may not know of a revoke yet. Or it knows of the raise, which ends the session but not the lease.
	if _, err := s.latestLease(ctx, id); err != nil {
		return 0, err
	}
	if s.hasLevel3() {
		return 0, errRaised
	}
	return ttl, err
}

// lastOfLevel2 returns the last revision that a watch must read with [level2.Changes] if it continues at revision next, or 0 if
// there is none. The key history of level 3 begins when the cluster's level is raised, and reports earlier revisions as compacted.
func lastOfLevel2(s *store.Store, now keyView, next int64) int64 {
	if _, isLevel2 := now.(level2.View); isLevel2 {
		if next < now.Compacted() {
			return 0
		}
		return now.Revision()
	}
	if next < now.Compacted() && level2.IsRaisedAt(s, now.Compacted()) {
		return now.Compacted() - 1
	}
	return 0
}
