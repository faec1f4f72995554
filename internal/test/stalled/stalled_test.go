// Package stalled tests the memory that the three ports hold for clients that ask for large answers and do not read.
package stalled

import (
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/grpclog"
	"google.golang.org/grpc/test/bufconn"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/internal/past"
	"github.com/ha/doozerd/internal/test/etcdtest"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/store"
)

const (
	clients      = 200
	usableMemory = 192 << 20 // of a node with 256 MiB

	// shares is the most that the gates admit for one kind of answer.
	shares = usableMemory/16 + usableMemory/8
)

// What each client may hold beside the shares, with its connection. The section Memory of doc/reference.md warns
// of clients that hold more than a little.
const (
	little    = 128 << 10
	part      = 512 << 10 // a part of a watch that catches up, or an ordinary page
	uncounted = 1 << 20   // an HTTP answer that is too small to count
	noShare   = 2 << 20   // grows with the data of the row

	compressed = 64 << 20 / clients // only 64 of the clients get a compressor
)

type row struct {
	name      string
	request   request
	perClient int64
}

type table struct {
	name string
	fill func(node)
	rows []row
}

func tables() []table {
	keys := &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}
	read := &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: keys}}}}
	resume := call("Watch/Watch", &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: keys.Key, RangeEnd: keys.RangeEnd, StartRevision: firstRevision},
	}})
	const keysInJSON = `"key":"aw==","range_end":"bA=="`
	ofKeys := func(more ...row) []row {
		return append(more,
			row{"Range", call("KV/Range", keys), little},
			row{"Txn", call("KV/Txn", read), little},
			row{"RangeStream", call("KV/RangeStream", keys), little},
			row{"Watch", resume, part},
			row{"range with JSON", post("kv/range", "{"+keysInJSON+"}"), little},
			row{"watch with JSON", post("watch", fmt.Sprintf(`{"create_request":{%s,"start_revision":%d}}`, keysInJSON, firstRevision)), part},
		)
	}
	const changes = "/_/changes?dir=/a&since=1970-01-01T00:30:00Z"
	return []table{
		{"small keys", func(n node) { n.putKeys(120, 100, 8) }, ofKeys(
			row{"keys of a lease", call("Lease/LeaseTimeToLive", &pb.LeaseTimeToLiveRequest{ID: 1, Keys: true}), little},
			row{"keys of a lease with JSON", post("lease/timetolive", `{"ID":1,"keys":true}`), little},
		)},
		{"a key of 40 kB", func(n node) { n.putKeys(1, 1, 40_000) }, ofKeys()},
		{"large keys", func(n node) { n.putKeys(3, 1, 900_000) }, ofKeys(
			row{"Snapshot", call("Maintenance/Snapshot", &pb.SnapshotRequest{}), little},
			row{"snapshot with JSON", post("maintenance/snapshot", "{}"), little},
			row{"leader with JSON", post("election/leader", `{"name":"aw=="}`), little},
			row{"observe with JSON", post("election/observe", `{"name":"aw=="}`), little},
		)},
		{"a large revision", func(n node) { n.putKeys(1, 4000, 8) }, []row{{"Watch", resume, noShare}}},
		{"leases", func(n node) { n.grant(12_000) }, []row{
			{"LeaseLeases", call("Lease/LeaseLeases", &pb.LeaseLeasesRequest{}), little},
			{"leases with JSON", post("lease/leases", "{}"), little},
		}},
		{"many files", func(n node) { n.setFiles(10_000, 100, 8) }, []row{
			{"listing", get("/_/files/a"), little},
			{"events", get("/events?rev=8100"), little},
			{"state", native("WATCH path=/a/*"), part},
			{"history", native("WATCH path=/a/* rev=8100"), part},
			{"log", askPast, noShare},
		}},
		{"long names", func(n node) { n.setFiles(280, 4000, 0) }, []row{{"search", get("/_/find?glob=/a/**"), little}}},
		{"a listing below 1 MiB", func(n node) { n.setFiles(230, 4000, 0) }, []row{{"listing", get("/_/files/a"), uncounted}}},
		{"locks", func(n node) { n.holdFiles(500, 3) }, []row{{"held", get("/_/held"), little}}},
		{"large files", func(n node) {
			n.setFiles(2, 1, 900_000)
			n.setFiles(2, 1, 900_001)
		}, []row{
			{"value", get("/_/files/a/0"), little},
			{"raw", get("/_/raw?path=/a/0"), little},
			{"compressed", getEncoded("/_/raw?path=/a/0", "gzip"), compressed},
			{"export", get("/_/files/a?export"), little},
			{"events", get("/events?rev=1"), little},
			{"file", get("/_/file?path=/a/0"), part},
			{"page", get("/a/0"), part},
			{"versions", get("/_/history?path=/a/0"), part},
			{"GET", native("GET path=/a/0"), little},
			{"WALK", native("WALK path=/a/* offset=0"), little},
			{"WAIT", native("WAIT path=/a/* rev=1"), little},
			{"state", native("WATCH path=/a/*"), little},
			{"history", native("WATCH path=/a/* rev=1"), little},
			{"log", askPast, noShare},
		}},
		{"a command", func(n node) {
			for range 3000 { // the history must begin at a known time
				n.Set("/earlier", "")
			}
			n.setTime(time.Unix(2000, 0))
			n.setFiles(200, 3, 500)
		}, []row{
			{"rows", get("/_/list?dir=/a"), little},
			{"page", get("/a"), little},
			{"changes", get(changes), little},
			{"diffs", get("/_/command?dir=/a&command=3003-3202"), little},
			{"undo", get("/_/undo?path=/a&rev=3002"), little},
		}},
	}
}

func TestMemoryOfClientsThatDoNotRead(t *testing.T) {
	need.Slow(t)
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard)) // the gateway logs each client that leaves
	for _, data := range tables() {
		t.Run(data.name, func(t *testing.T) {
			n := newNode(t)
			data.fill(n)
			for _, r := range data.rows {
				t.Run(r.name, func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { r.check(t, n) })
				})
			}
		})
	}
}

// check measures when all goroutines are blocked. The fake clock stands still, so no client is disconnected before.
func (r row) check(t *testing.T, n node) {
	l := listener{bufconn.Listen(4 << 10)}
	r.request.serve(t, n, l)
	reader, leave := r.request.send(t, l)
	var answer strings.Builder
	go io.CopyN(&answer, reader, memory.LargeMessage)
	synctest.Wait()
	if answer.Len() < memory.LargeMessage {
		t.Fatalf("the answer is not large: %.500q", answer.String())
	}
	leave()

	before := liveBytes()
	for range clients {
		r.request.send(t, l)
	}
	held := liveBytes() - before
	t.Logf("%s are held", memory.Format(held))
	if limit := shares + clients*r.perClient; held > limit {
		t.Errorf("the limit is %s", memory.Format(limit))
	}
}

func liveBytes() int64 {
	synctest.Wait()
	runtime.GC()
	runtime.GC() // the second collection empties each sync.Pool
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// A node has the data for some rows.
type node struct {
	*etcdtest.Node
	t *testing.T
}

// firstRevision is that of the first keys.
const firstRevision = 3

func newNode(t *testing.T) node {
	n := node{etcdtest.NewNode(), t}
	n.setTime(time.Unix(1000, 0))
	return n
}

func (n node) setTime(t time.Time) {
	n.Store().SetTime(t)
	n.Store().SetChanged(t)
}

func (n node) Past() *past.Reader {
	return past.New(past.Config{History: past.InStore(n.Store(), nil)})
}

func (n node) apply(m interface{ Append([]byte) []byte }) {
	assert.Equal(n.t, nil, n.Store().Apply(m.Append(nil)).Err)
}

func (n node) grant(leases int64) {
	for i := range leases {
		n.apply(keyspace.Do(keyspace.Lease{ID: 1 + i<<40, TTL: 60}.Op(keyspace.Grant)))
	}
}

func (n node) putKeys(revisions, keysOfEach, valueSize int) {
	n.grant(1)
	for i := range revisions {
		txn := new(keyspace.Txn)
		for k := range keysOfEach {
			key := keyspace.Range{Key: fmt.Appendf(nil, "k/services/production/%d/%d", i, k)}
			txn.Then = append(txn.Then, keyspace.Op{Kind: keyspace.Put, Range: key, Value: make([]byte, valueSize), Lease: 1})
		}
		n.apply(txn)
	}
}

func (n node) setFiles(files, nameSize, valueSize int) {
	var digits strings.Builder // random, so that a compressed answer is large, too
	for range valueSize {
		digits.WriteByte('0' + rand.N[byte](10))
	}
	for i := range files {
		n.Set(fmt.Sprintf("/a/%0*d", nameSize, i), digits.String())
	}
}

func (n node) holdFiles(files, nameSize int) {
	for i := range files {
		id := fmt.Sprint("S", i)
		n.apply(&store.Mutation{Op: store.Set, Path: store.SessionDir + id, Guard: store.Clobber, Body: ctl.Session{Owner: id}.Append(nil)})
		n.apply(&store.Mutation{Op: store.Set, Path: fmt.Sprintf("/a/%0*d", nameSize, i), Guard: store.Clobber, Session: id})
	}
}
