package etcd

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// hostsPath has a line "ADDR URL" for each disk host of a durable cluster. The files of a member vanish when its process
// ends, but its host stays in the member list, and monitors need its URL most then.
const hostsPath = "/ctl/etcd"

// diskHosts returns the addresses of the hosts that stay members until somebody removes them.
func (s *service) diskHosts(tree *store.Snapshot) []string {
	if !s.config.Durable {
		return nil
	}
	body, _, _ := tree.Get(ctl.DisksPath)
	return ctl.ParseDisks(string(body)).All()
}

// hostURLs returns the last known URLs of voters, by their addresses.
func (s *service) hostURLs(tree *store.Snapshot) map[string]string {
	urls := map[string]string{}
	body, _, _ := tree.Get(hostsPath)
	for line := range strings.Lines(string(body)) {
		if fields := strings.Fields(line); len(fields) == 2 {
			urls[fields[0]] = fields[1]
		}
	}
	for _, id := range votersOf(tree) {
		addr := nodeFile(tree, id, "addr")
		urls[addr] = cmp.Or(nodeFile(tree, id, urlFile), urls[addr])
	}
	return urls
}

// recordHosts requests that hostsPath is brought up to date. All members compute the same content.
func (s *service) recordHosts(tree *store.Snapshot) {
	hosts := s.diskHosts(tree)
	if len(hosts) == 0 || !s.config.Node.Writable() {
		return
	}
	urls := s.hostURLs(tree)
	var want []byte
	for _, addr := range hosts {
		if urls[addr] != "" {
			want = fmt.Appendf(want, "%s %s\n", addr, urls[addr])
		}
	}
	if body, rev, err := tree.Get(hostsPath); err == nil && string(body) != string(want) {
		s.config.Node.Request(store.Mutation{Op: store.Set, Path: hostsPath, Guard: rev, Body: want})
	}
}
