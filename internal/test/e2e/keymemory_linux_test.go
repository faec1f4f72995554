package e2e

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/bmizerany/assert"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/ha/doozerd/internal/test/need"
)

func putOp(key string, value []byte) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: value}}}
}

// dialKeys returns a connection to an etcd port that accepts answers of any size.
func dialKeys(t *testing.T, addr string) *grpc.ClientConn {
	conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	assert.Equal(t, nil, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}

// The history of keys lasts until a client compacts it, and one request may read or delete all keys. No node may die of
// that, nor of the recovery of such data.
func TestMemoryCapOfKeys(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	ctx, ports := t.Context(), reservePorts(t, 2)
	c := &cappedCluster{t: t}
	capped := cappedBins(t, smallCap)
	flags := []string{"-l", ports[0], "-etcd", ports[1], "-pulse", "1", "-durable", "-journal", t.TempDir() + "/journal"}
	t.Cleanup(c.kill) // before its directory is removed
	var kv pb.KVClient
	everything := &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}
	count := func() int64 {
		r, err := kv.Range(ctx, &pb.RangeRequest{Key: everything.Key, RangeEnd: everything.RangeEnd, CountOnly: true}, grpc.WaitForReady(true))
		assert.Equal(t, nil, err)
		return r.Count
	}
	restart := func() (keys int64) {
		c.kill()
		var err error
		c.nodes[0], err = capped.Start(Options{Flags: flags})
		assert.Equal(t, nil, err)
		kv = pb.NewKVClient(dialKeys(t, ports[1]))
		return count()
	}
	watchWithoutReading := func() {
		stream, err := pb.NewWatchClient(dialKeys(t, ports[1])).Watch(ctx)
		assert.Equal(t, nil, err)
		create := &pb.WatchCreateRequest{Key: everything.Key, RangeEnd: everything.RangeEnd, PrevKv: true}
		assert.Equal(t, nil, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}))
		_, err = stream.Recv()
		assert.Equal(t, nil, err)
	}
	readAllManyTimes := func(readers int) {
		read := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: everything}}
		_, err := kv.Txn(ctx, &pb.TxnRequest{Success: slices.Repeat([]*pb.RequestOp{read}, 128)})
		assert.T(t, strings.Contains(fmt.Sprint(err), "ask for fewer keys at once"), err)
		keys := count()
		var all sync.WaitGroup
		for range readers {
			all.Go(func() {
				if r, err := kv.Range(ctx, everything); int64(len(r.GetKvs())) != keys {
					t.Errorf("%d of %d keys: %v", len(r.GetKvs()), keys, err)
				}
			})
		}
		all.Wait()
	}
	deleteAll := func() {
		for range 2 {
			watchWithoutReading()
		}
		keys := count()
		r, err := kv.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: everything.Key, RangeEnd: everything.RangeEnd, PrevKv: true})
		assert.Equal(t, nil, err)
		assert.Equal(t, keys, r.Deleted)
	}
	restart()

	t.Log("tiny keys")
	flood(t, 2, func(_, i int) error {
		puts := make([]*pb.RequestOp, 100)
		for k := range puts {
			puts[k] = putOp(fmt.Sprint(k, "/", i), nil)
		}
		_, err := kv.Txn(ctx, &pb.TxnRequest{Success: puts})
		return err
	})
	assert.Equal(t, count(), restart())
	readAllManyTimes(32)
	deleteAll()

	t.Log("large values")
	large := 0
	flood(t, 1, func(_, i int) error {
		large = i
		_, err := kv.Put(ctx, &pb.PutRequest{Key: fmt.Append(nil, i), Value: largeValue})
		return err
	})
	t.Log("rewrites")
	var first *pb.PutResponse
	for i := range 400 {
		if i%20 == 0 {
			watchWithoutReading()
		}
		r, err := kv.Put(ctx, &pb.PutRequest{Key: fmt.Append(nil, i%large), Value: largeValue})
		if assert.Equal(t, nil, err); i == 0 {
			first = r
		}
	}
	_, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte("0"), Revision: first.Header.Revision})
	assert.Equal(t, rpctypes.ErrCompacted, rpctypes.Error(err))
	assert.Equal(t, count(), restart())
	readAllManyTimes(4)
	deleteAll()
	assert.Equal(t, int64(0), restart())
}

// Answers with all keys were encoded faster than a starved garbage collector freed them, until the node ran out of memory.
func TestLargestAnswersDoNotPileUp(t *testing.T) {
	need.Long(t)
	t.Parallel()
	ctx, ports := t.Context(), reservePorts(t, 2)
	c := &cappedCluster{t: t}
	capped := cappedBins(t, smallCap)
	flags := []string{"-l", ports[0], "-etcd", ports[1], "-pulse", "1", "-durable", "-journal", t.TempDir() + "/journal"}
	t.Cleanup(c.kill) // before its directory is removed
	restart := func(env ...string) pb.KVClient {
		c.kill()
		var err error
		c.nodes[0], err = capped.Start(Options{Flags: flags, Env: env})
		assert.Equal(t, nil, err)
		return pb.NewKVClient(dialKeys(t, ports[1]))
	}
	kv := restart()
	keys := 0
	flood(t, 1, func(_, i int) error {
		keys = i
		_, err := kv.Put(ctx, &pb.PutRequest{Key: fmt.Append(nil, i), Value: largeValue}, grpc.WaitForReady(true))
		return err
	})

	kv = restart("GOGC=off", "GOMEMLIMIT=off") // no collection begins by itself
	for range smallCap / smallQuota {
		r, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}, grpc.WaitForReady(true))
		assert.Equal(t, nil, err)
		assert.Equal(t, keys, len(r.Kvs))
	}
	// The kernel lets the heap grow beyond ulimit -d, and refuses only the next new mapping. So survival alone proves little.
	status, err := ProcessStatus(c.nodes[0].PID())
	assert.Equal(t, nil, err)
	size := status["VmData"] << 10
	assert.Tf(t, 0 < size && size <= smallCap, "the node has %d MiB, and may have %d", size>>20, smallCap>>20)
}
