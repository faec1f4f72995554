package etcd

import (
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/etcdtest"
	"github.com/ha/doozerd/store"
)

// The list has a member that has died until it is evicted, and clients try the first one first.
func TestMemberListBeginsWithThisNode(t *testing.T) {
	node := etcdtest.NewNode()
	for _, id := range []string{"a", "b", "c"} {
		node.Store().Apply(store.Mutation{Op: store.Set, Path: "/ctl/node/" + id + "/addr", Guard: store.Clobber, Body: []byte(id + ":8046")}.Append(nil))
	}
	s := newService(node)
	s.config.Addr, s.config.URL = "b:8046", "http://b:2379"
	list, err := s.MemberList(t.Context(), nil)
	assert.Equal(t, nil, err)
	var urls []string
	for _, m := range list.Members {
		urls = append(urls, m.ClientURLs...)
	}
	assert.Equal(t, []string{"http://b:2379", "http://a:2379", "http://c:2379"}, urls)
}
