package etcd

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/peer"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/etcd/etcdfile"
	"github.com/ha/doozerd/store"
)

// A lease is a session. Its id is the number of the lease in 16 hexadecimal digits.

func sessionOf(lease int64) string {
	if lease == 0 {
		return ""
	}
	return fmt.Sprintf("%016x", uint64(lease))
}

// leaseOf returns the number of a lease, or 0 for another session.
func leaseOf(session string) int64 {
	if len(session) != 16 {
		return 0
	}
	n, err := strconv.ParseUint(session, 16, 64)
	if err != nil || sessionOf(int64(n)) != session {
		return 0
	}
	return int64(n)
}

var sessionGlob = store.MustParseGlob(ctl.SessionDir + "*")

// LeaseGrant opens a session. One with a short ttl lasts for the shortest that sessions have. A long ttl is refused: a client that
// renewed by it would lose its keys.
func (s *service) LeaseGrant(ctx context.Context, r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	if r.TTL > int64(ctl.MaxTTL/time.Second) {
		return nil, rpctypes.ErrGRPCLeaseTTLTooLarge
	}
	ttl := max(time.Duration(r.TTL)*time.Second, ctl.MinTTL)
	id := r.ID
	if id == 0 {
		id = rand.Int64N(1<<63-1) + 1
	}
	_, err := await(ctx, func(done func(int64, error)) {
		s.rightsOf(ctx).OpenSession(s.config.Node, sessionOf(id), ctl.Session{TTL: ttl, Owner: "etcd client", Addr: addrOf(ctx)}, done)
	})
	if errors.Is(err, store.ErrRevMismatch) {
		return nil, rpctypes.ErrGRPCLeaseExist
	}
	if err != nil {
		return nil, nodeError(err)
	}
	return &pb.LeaseGrantResponse{Header: s.headerNow(), ID: id, TTL: int64(ttl / time.Second)}, nil
}

// addrOf returns the address of the client.
func addrOf(ctx context.Context) string {
	p, ok := peer.FromContext(ctx)
	switch {
	case !ok:
		return ""
	case p.Addr.Network() == pipeNetwork:
		return forwardedFor(ctx)
	}
	return p.Addr.String()
}

// lease returns the file of a session, which is nil if the session does not exist.
func lease(tree *store.Snapshot, id int64) []byte {
	text, rev, err := tree.Get(ctl.SessionDir + sessionOf(id))
	if err != nil || rev == 0 || id == 0 {
		return nil
	}
	return text
}

// LeaseRevoke ends a session, and deletes its keys.
func (s *service) LeaseRevoke(ctx context.Context, r *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	if err := s.barrier(ctx); err != nil {
		return nil, err
	}
	if lease(s.store.Snapshot(), r.ID) == nil {
		return nil, rpctypes.ErrGRPCLeaseNotFound
	}
	rights := s.rightsOf(ctx)
	if err := rights.CheckSession(ctx, sessionOf(r.ID)); err != nil {
		return nil, nodeError(err)
	}
	_, err := await(ctx, func(done func(any, error)) {
		rights.EndSession(s.config.Node, sessionOf(r.ID), func(err error) { done(nil, err) })
	})
	if err != nil {
		return nil, nodeError(err)
	}
	return &pb.LeaseRevokeResponse{Header: s.headerNow()}, nil
}

// LeaseTimeToLive describes a session. The voter in charge alone has the time of the last renewal, so the time that is left is
// that of a session that was not renewed, or all of it.
func (s *service) LeaseTimeToLive(ctx context.Context, r *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	if err := s.barrier(ctx); err != nil {
		return nil, err
	}
	tree := s.store.Snapshot()
	resp := &pb.LeaseTimeToLiveResponse{Header: s.header(tree.Rev()), ID: r.ID, TTL: -1}
	text := lease(tree, r.ID)
	files, isVisible := s.rightsOf(ctx).SessionFiles(tree, sessionOf(r.ID))
	if text == nil || !isVisible {
		return resp, nil
	}
	session := ctl.ParseSession(text)
	left := session.TTL
	if age := time.Since(session.Since); age > 0 && age < left {
		left -= age
	}
	resp.GrantedTTL, resp.TTL = int64(session.TTL/time.Second), int64(left/time.Second)
	if r.Keys {
		for _, path := range files {
			if name, ok := strings.CutPrefix(path, etcdfile.Dir); ok {
				if key, ok := etcdfile.Key(name); ok {
					resp.Keys = append(resp.Keys, key)
				}
			}
		}
	}
	return resp, nil
}

// LeaseLeases lists the leases.
func (s *service) LeaseLeases(ctx context.Context, _ *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	if err := s.barrier(ctx); err != nil {
		return nil, err
	}
	tree := s.store.Snapshot()
	resp := &pb.LeaseLeasesResponse{Header: s.header(tree.Rev())}
	rights := s.rightsOf(ctx)
	for e := range tree.All(sessionGlob) {
		if id := leaseOf(e.Path[len(ctl.SessionDir):]); id != 0 && rights.Sees(&e) {
			resp.Leases = append(resp.Leases, &pb.LeaseStatus{ID: id})
		}
	}
	return resp, nil
}
