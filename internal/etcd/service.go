package etcd

import (
	"cmp"
	"context"
	"errors"
	"hash/fnv"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/internal/resume"
	"github.com/ha/doozerd/store"
)

// version is the release of etcd whose protocol this is. Clients compare it: from 3.5.13 on, Kubernetes
// relies on progress reports.
const version = "3.6.0"

// A service implements the calls of etcd. Those that it lacks answer Unimplemented.
type service struct {
	pb.UnimplementedKVServer
	pb.UnimplementedLeaseServer
	pb.UnimplementedWatchServer
	pb.UnimplementedClusterServer
	pb.UnimplementedMaintenanceServer
	pb.UnimplementedAuthServer

	config *Config
	store  *store.Store
	auth   *access.Authority
	hub    *hub
	member uint64 // id of this node

	quorum   *quorumMonitor
	resumes  *resume.Checker
	requests requestCounters

	watchMemory memory.Budget
	admission   *admission
}

func newService(c Config) *service {
	c = c.withDefaults()
	tree := c.Node.Store()
	return &service{
		config: &c, store: tree, auth: newAuthority(&c), hub: newHub(tree), member: hash(c.Addr),
		quorum: newQuorumMonitor(c.HasQuorum), resumes: resume.NewChecker(tree, resume.CatchUp(c.Node)), requests: newRequestCounters(),
		watchMemory: memory.Budget{Limit: memory.Total(c.Memory).Watches()}, admission: newAdmission(&c),
	}
}

func hash(text string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(text))
	return cmp.Or(h.Sum64(), 1)
}

// header returns the header of an answer as of a revision.
func (s *service) header(revision int64) *pb.ResponseHeader {
	return &pb.ResponseHeader{
		ClusterId: hash(s.config.Node.Cluster()), MemberId: s.member, Revision: revision,
		RaftTerm: uint64(revision/store.LeapSize) + 2, // clients refuse a server whose term is lower than before
	}
}

func (s *service) headerNow() *pb.ResponseHeader { return s.header(s.store.Snapshot().Rev()) }

// explained says what a call that this package lacks means for the user.
func explained(method string, err error) error {
	if status.Code(err) == codes.Unimplemented && !strings.HasPrefix(status.Convert(err).Message(), "doozerd: ") {
		return status.Errorf(codes.Unimplemented, "doozerd: it has no %s: see doc/reference.md for what it has", method[strings.LastIndex(method, "/")+1:])
	}
	return err
}

// Compact makes reads and watches of earlier revisions fail. It frees no memory: the store forgets old revs by itself.
func (s *service) Compact(ctx context.Context, r *pb.CompactionRequest) (*pb.CompactionResponse, error) {
	for {
		if err := s.barrier(ctx); err != nil {
			return nil, err
		}
		tree := s.store.Snapshot()
		before, rev := compacted(tree)
		switch {
		case r.Revision <= before:
			return nil, rpctypes.ErrGRPCCompacted
		case r.Revision > tree.Rev():
			return nil, rpctypes.ErrGRPCFutureRev
		}
		c := guarded(store.Set, compactedPath, rev)
		c.Body = strconv.AppendInt(nil, r.Revision, 10)
		last, err := s.transact(ctx, store.Transaction{c})
		if errors.Is(err, store.ErrRevMismatch) {
			continue
		}
		if err != nil {
			return nil, err
		}
		return &pb.CompactionResponse{Header: s.header(last)}, nil
	}
}
