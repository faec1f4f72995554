package etcd

import (
	"context"
	"testing"

	"github.com/bmizerany/assert"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/test/etcdtest"
	"github.com/ha/doozerd/store"
)

// A client that has given up may still get its turn, if nobody else waits. So the test tries until one has not.
func TestSignInThatTimesOutIsNoWrongSecret(t *testing.T) {
	node, user, reported := etcdtest.NewNode(), access.User{Name: "app"}, 0
	assert.Equal(t, nil, user.SetPassword("right"))
	node.Request(store.Mutation{Op: store.Set, Path: access.UserPath(user.Name), Body: user.Marshal()})
	s := newService(Config{Node: node, RWSecret: "rw", WrongSecret: func(string) { reported++ }})
	ended, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	var err error
	for try := 0; try < 100 && err == nil; try++ {
		_, err = s.Authenticate(ended, &pb.AuthenticateRequest{Name: "app", Password: "right"})
	}
	assert.Equal(t, codes.DeadlineExceeded, status.Code(err))
	assert.Equal(t, 0, reported)

	_, err = s.Authenticate(t.Context(), &pb.AuthenticateRequest{Name: "app", Password: "wrong"})
	assert.Equal(t, codes.InvalidArgument, status.Code(err))
	assert.Equal(t, 1, reported)
}
