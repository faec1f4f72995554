package etcd

import (
	"bytes"
	"context"
	"path"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/ha/doozerd/store"
)

const (
	nodeDir = "/ctl/node/"

	// urlFile, in the directory of a member, has the URL of its port for clients of etcd.
	urlFile = "etcd"
)

var (
	addrGlob = store.MustParseGlob(nodeDir + "*/addr")
	slotGlob = store.MustParseGlob("/ctl/cal/*")
)

// nodeFile returns the value of a file in the directory of a member, or "".
func nodeFile(tree *store.Snapshot, id, name string) string {
	body, _, _ := tree.Get(nodeDir + id + "/" + name)
	return string(body)
}

// votersOf returns the ids of the registered processes that hold a slot, in the order of the slots.
func votersOf(tree *store.Snapshot) (ids []string) {
	for e := range tree.All(slotGlob) {
		if id := string(bytes.TrimSpace(e.Body)); id != "" && nodeFile(tree, id, "addr") != "" {
			ids = append(ids, id)
		}
	}
	return ids
}

// leaderOf returns the member id that all members report as the leader, or 0 if there is no voter. Consensus has no
// leader, but tools expect exactly one.
func leaderOf(tree *store.Snapshot) uint64 {
	voters := votersOf(tree)
	if len(voters) == 0 {
		return 0
	}
	return hash(nodeFile(tree, voters[0], "addr"))
}

// MemberList lists the members of the cluster. This one comes first: clients try the first one first, and any other
// one may have crashed. A disk host counts as a voter, whatever its process does at the moment.
func (s *service) MemberList(ctx context.Context, r *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	if r.GetLinearizable() && s.config.Node.Writable() { // an observer still tells its clients where the voters are
		if err := s.barrier(ctx); err != nil {
			return nil, err
		}
	}
	tree := s.store.Snapshot()
	resp := &pb.MemberListResponse{Header: s.headerNow()}
	listed, disks, urls := map[string]bool{}, s.diskHosts(tree), s.hostURLs(tree)
	add := func(addr, url string, voter bool) {
		if listed[addr] {
			return
		}
		listed[addr] = true
		m := &pb.Member{ID: hash(addr), Name: addr, PeerURLs: []string{s.config.scheme() + addr}, IsLearner: !voter}
		if voter && url != "" { // clients such as Patroni write to every URL, also to that of a learner
			m.ClientURLs = []string{url}
		}
		resp.Members = append(resp.Members, m)
	}
	add(s.config.Addr, s.config.URL, s.config.Node.Writable() || slices.Contains(disks, s.config.Addr))
	voters := votersOf(tree)
	for _, id := range voters { // first: a restarted host is registered twice for a moment
		addr, url := nodeFile(tree, id, "addr"), nodeFile(tree, id, urlFile)
		if nodeFile(tree, id, "version") == "" { // a first voter of an epoch writes its files only when it has joined
			url = urls[addr]
		}
		add(addr, url, true)
	}
	for _, addr := range disks {
		add(addr, urls[addr], true)
	}
	for e := range tree.All(addrGlob) {
		if id := path.Base(path.Dir(e.Path)); !slices.Contains(voters, id) {
			add(string(e.Body), "", false)
		}
	}
	return resp, nil
}

// advertise keeps the URLs of this node and of the disk hosts in the tree until stop is closed.
func (s *service) advertise(stop <-chan struct{}) {
	id := s.config.Node.ID()
	for {
		tree, delay := s.store.Snapshot(), advertiseRetry
		switch {
		case nodeFile(tree, id, urlFile) == s.config.URL:
			delay = advertiseInterval
			s.recordHosts(tree)
		case nodeFile(tree, id, "addr") != "": // nobody would delete the file of a process that is no member
			m := store.Mutation{Op: store.Set, Path: nodeDir + id + "/" + urlFile, Body: []byte(s.config.URL)}
			m.Guard, _ = tree.Stat(m.Path)
			s.config.Node.Request(m)
		}
		select {
		case <-time.After(delay):
		case <-stop:
			return
		}
	}
}
