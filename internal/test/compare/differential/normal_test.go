package main

import (
	"testing"

	"github.com/bmizerany/assert"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/encoding/prototext"
)

// The normal form must hide only what the protocol leaves open. make test-slow runs the comparison itself.
func TestNormalFormKeepsDifferences(t *testing.T) {
	const a1, b1, c2 = `kvs{key:"a" version:1}`, `kvs{key:"b" version:1}`, `kvs{key:"c" version:2}`
	for _, c := range []struct {
		request, one, other string // the revisions of the other store are higher by 10
		equal               bool
	}{
		{``, `header{revision:1 member_id:1} kvs{mod_revision:1}`, `header{revision:11 member_id:2} kvs{mod_revision:11}`, true},
		{``, `header{revision:1}`, `header{revision:12}`, false},
		{``, `kvs{create_revision:1}`, `kvs{create_revision:12}`, false},
		{``, `kvs{lease:1}`, `kvs{}`, false},
		{``, a1 + b1, b1 + a1, false},
		{`sort_target:VERSION`, a1 + b1 + c2, b1 + a1 + c2, true},
		{`sort_target:VERSION`, a1 + c2, c2 + a1, false},
		{`sort_target:VERSION`, a1, b1, false},
		{`sort_target:VERSION`, a1 + `more:true`, b1 + `more:true`, true},
		{`sort_target:VERSION`, a1 + c2 + `more:true`, b1 + c2 + `more:true`, false},
	} {
		normal := func(text string, offset int64) outcome {
			request, answer := &pb.RangeRequest{}, &pb.RangeResponse{}
			assert.Equal(t, nil, prototext.Unmarshal([]byte(c.request), request))
			assert.Equal(t, nil, prototext.Unmarshal([]byte(text), answer))
			shift(answer, -offset)
			normalize(request, answer)
			return outcome{answer: answer}
		}
		assert.Equal(t, c.equal, normal(c.one, 0).equal(normal(c.other, 10)), c)
	}
}

func TestOnlyTheSameErrorOfAServerAgrees(t *testing.T) {
	compacted, silent := outcome{err: rpctypes.ErrGRPCCompacted}, outcome{err: errSilent}
	assert.T(t, compacted.equal(compacted))
	assert.T(t, !compacted.equal(outcome{err: rpctypes.ErrGRPCFutureRev}))
	assert.T(t, !outcome{answer: &pb.PutResponse{}}.equal(compacted))
	assert.T(t, !silent.equal(silent))
}
