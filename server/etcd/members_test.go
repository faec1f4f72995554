package etcd

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/test/etcdtest"
	"github.com/ha/doozerd/store"
)

// register writes the files of a member, given as names and values.
func register(node *etcdtest.Node, id string, files ...string) {
	for pair := range slices.Chunk(files, 2) {
		path := nodeDir + id + "/" + pair[0]
		if pair[0] == "slot" {
			path, pair[1] = "/ctl/cal/"+pair[1], id
		}
		node.Request(store.Mutation{Op: store.Set, Path: path, Guard: store.Clobber, Body: []byte(pair[1])})
	}
}

func TestMemberList(t *testing.T) {
	node := etcdtest.NewNode()
	register(node, "0", "addr", "a:8046") // an earlier process of that host
	register(node, "A", "addr", "a:8046", "slot", "0", urlFile, "http://other:1")
	register(node, "B", "addr", "b:8046", "slot", "1", urlFile, "http://b:2379")
	register(node, "D", "addr", "without:8046", "slot", "3", "version", "1.3.0")
	register(node, "E", "addr", "observer:8046", urlFile, "http://observer:2379")
	s := serviceOf(node)
	s.config.Addr, s.config.URL = "b:8046", "http://b:2379"
	list, err := s.MemberList(t.Context(), nil)
	assert.Equal(t, nil, err)
	var got []string
	for _, m := range list.Members {
		got = append(got, fmt.Sprint(m.Name, " ", m.ClientURLs, " ", m.IsLearner))
	}
	assert.Equal(t, []string{
		"b:8046 [http://b:2379] false", // this node is first: clients try that one first
		"a:8046 [http://other:1] false", "without:8046 [] false", "observer:8046 [] true",
	}, got)
}

func TestStatusNamesOneLeaderWhileThereIsAQuorum(t *testing.T) {
	node := etcdtest.NewNode()
	register(node, "0", "slot", "0") // no member
	register(node, "A", "addr", "a:8046", "slot", "2")
	register(node, "B", "addr", "b:8046", "slot", "1", "hostname", strings.Repeat("x", 5000))
	for _, addr := range []string{"a:8046", "b:8046"} {
		quorum := true
		s := newService(Config{Node: node, Addr: addr, HasQuorum: func() bool { return quorum }})
		status, err := s.Status(t.Context(), nil)
		assert.Equal(t, nil, err)
		assert.Equal(t, hash("b:8046"), status.Leader)
		assert.T(t, status.DbSize > 5000 && status.DbSize < 20000, status.DbSize)
		quorum = false
		status, err = s.Status(t.Context(), nil)
		assert.Equal(t, nil, err)
		assert.Equal(t, "0 [etcdserver: no leader]", fmt.Sprint(status.Leader, status.Errors))
	}
}

func TestNodeAdvertisesItsURLWhileItIsAMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := etcdtest.NewNode()
		go newService(Config{Node: node, URL: "http://n:1"}).advertise(t.Context().Done())
		later := func() string {
			<-time.After(2 * advertiseInterval)
			return nodeFile(node.Store().Snapshot(), node.ID(), urlFile)
		}
		assert.Equal(t, "", later())
		register(node, node.ID(), "addr", "n:8046")
		assert.Equal(t, "http://n:1", later())
		register(node, node.ID(), urlFile, "wrong")
		assert.Equal(t, "http://n:1", later())
		rev := node.Store().Snapshot().Rev()
		later()
		assert.Equal(t, rev, node.Store().Snapshot().Rev())
	})
}

func TestDurableHostIsListedUntilItIsRemoved(t *testing.T) {
	node := etcdtest.NewNode()
	change := func(op store.Op, path, body string) {
		node.Request(store.Mutation{Op: op, Path: path, Guard: store.Clobber, Body: []byte(body)})
	}
	register(node, "A", "addr", "a:8046", "slot", "0", urlFile, "http://a:2379")
	register(node, "B", "addr", "b:8046", "slot", "1", urlFile, "http://b:1")
	change(store.Set, ctl.DisksPath, "a:8046 b:8046\n")
	last := func() string {
		s := newService(Config{Node: node, Addr: "a:8046", Durable: true}) // it remembers nothing
		s.recordHosts(node.Store().Snapshot())
		list, err := s.MemberList(t.Context(), nil)
		assert.Equal(t, nil, err)
		m := list.Members[len(list.Members)-1]
		return fmt.Sprint(m.Name, " ", m.ClientURLs, " ", m.IsLearner)
	}
	const want = "b:8046 [http://b:1] false"
	assert.Equal(t, want, last())
	rev := node.Store().Snapshot().Rev()
	assert.Equal(t, want, last())
	assert.Equal(t, rev, node.Store().Snapshot().Rev())
	for _, path := range []string{"/ctl/cal/1", nodeDir + "B/" + urlFile, nodeDir + "B/addr"} {
		change(store.Del, path, "")
		assert.Equal(t, want, last())
	}
	register(node, "C", "addr", "b:8046", "slot", "1") // a first voter of the next epoch, which has not joined yet
	assert.Equal(t, want, last())
	change(store.Del, nodeDir+"C/addr", "")
	change(store.Set, ctl.DisksPath, "a:8046\n")
	assert.T(t, strings.HasPrefix(last(), "a:8046 "))
	body, _, _ := node.Store().Snapshot().Get(hostsPath)
	assert.Equal(t, "a:8046 http://a:2379\n", string(body))
}
