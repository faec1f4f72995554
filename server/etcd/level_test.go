package etcd

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/etcdtest"
)

// A crampedNode has too little memory for level 3.
type crampedNode struct{ *etcdtest.Node }

func (crampedNode) RaiseLevel(_ context.Context, done func(error)) error {
	done(errors.New("no room"))
	return nil
}

// A balancer must not send clients to a node that refuses all their calls.
func TestNodeIsReadyOnlyAtLevel3(t *testing.T) {
	cramped := &gateway{service: serviceOf(crampedNode{etcdtest.NewLevel2Node()})}
	assert.Equal(t, "doozerd: the cluster is not at level 3 yet: run doozer upgrade at a voter", fmt.Sprint(cramped.ready(t.Context())))
	roomy := &gateway{service: serviceOf(etcdtest.NewLevel2Node())}
	assert.Equal(t, nil, roomy.ready(t.Context()))
}
