package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/test/testnode"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/store"
)

// A leaseRig is a node with the long leases 0xa and 0xb, and a local file.
type leaseRig struct {
	Transfer
	t      *testing.T
	node   *peer.Node
	client *client.Client
	file   string
}

func newLeaseRig(t *testing.T) *leaseRig {
	node, addr := testnode.Start(t, peer.Config{RecordLevel: true})
	cl, err := client.DialConfig(t.Context(), client.Config{Addrs: []string{addr}})
	assert.Equal(t, nil, err)
	t.Cleanup(func() { cl.Close() })
	r := &leaseRig{t: t, node: node, client: cl, file: filepath.Join(t.TempDir(), "saved")}
	r.Console, r.Rev = console.Console{Stdout: io.Discard, Stderr: io.Discard}, client.Now
	r.Connect = func(ctx context.Context, use func(context.Context, *client.Client) error) error { return use(ctx, cl) }
	r.do(keyspace.Lease{ID: 0xa, TTL: 3600}.Op(keyspace.Grant), keyspace.Lease{ID: 0xb, TTL: 3600}.Op(keyspace.Grant))
	return r
}

func (r *leaseRig) do(ops ...keyspace.Op) {
	assert.Equal(r.t, nil, r.client.RestoreKeys(r.t.Context(), keyspace.Do(ops...), 0))
}

func (r *leaseRig) put(key, value string, lease int64) {
	r.do(keyspace.Op{Kind: keyspace.Put, Range: keyspace.Range{Key: []byte(key)}, Value: []byte(value), Lease: lease})
}

func (r *leaseRig) backup() { assert.Equal(r.t, nil, r.Backup(r.t.Context(), r.file)) }

func (r *leaseRig) restore() {
	assert.Equal(r.t, nil, Restore{Transfer: r.Transfer, File: r.file, Path: "/"}.Run(r.t.Context()))
}

// importKey imports k=v from an etcd at this revision.
func (r *leaseRig) importKey(revision int64) {
	text := fmt.Appendf(nil, `{"header":{"cluster_id":1,"member_id":1,"revision":%d,"raft_term":2},
		"kvs":[{"key":"aw==","create_revision":2,"mod_revision":2,"version":1,"value":"dg=="}],"count":1}`, revision)
	assert.Equal(r.t, nil, errors.Join(os.WriteFile(r.file, text, 0o600), r.Import(r.t.Context(), "/etcd/kv", r.file)))
}

func (r *leaseRig) keys() keyspace.View { return r.node.Store().Snapshot().Keys() }

func withLeases(keys keyspace.Set) (list []string) {
	for k := range keys.Ascend(keyspace.Everything()) {
		list = append(list, fmt.Sprintf("%s=%s %x", k.Key, k.Value, k.Lease))
	}
	return list
}

func TestRestoreLeavesTheKeyOfAnotherLease(t *testing.T) {
	r := newLeaseRig(t)
	r.put("data", "old", 0xa)
	r.put("leader", "A", 0xa)
	r.backup()
	r.put("data", "new", 0xa)
	r.put("leader", "B", 0xb)
	r.restore()
	assert.Equal(t, []string{"data=old a", "leader=B b"}, withLeases(r.keys()))
}

// With its old creation revision, the key would be ahead of the present holder.
func TestRestoreBringsBackNoLockOfALongLease(t *testing.T) {
	r := newLeaseRig(t)
	r.put("data", "old", 0xa)
	r.put("lock/a", "", 0xa)
	r.backup()
	r.do(keyspace.Op{Kind: keyspace.Delete, Range: keyspace.Everything()})
	r.put("lock/b", "", 0xb)
	r.restore()
	assert.Equal(t, []string{"data=old a", "lock/b= b"}, withLeases(r.keys()))
}

func TestImportKeepsTheLeaseOfAKey(t *testing.T) {
	r := newLeaseRig(t)
	r.put("k", "mine", 0xa)
	r.importKey(5)
	assert.Equal(t, []string{"k=v a"}, withLeases(r.keys()))
}

func TestUnchangedKeysRaiseTheRevision(t *testing.T) {
	r := newLeaseRig(t)
	r.importKey(1000)
	r.importKey(2 * revisionMargin)
	assert.Equal(t, int64(3*revisionMargin), r.keys().Revision())
	r.importKey(2*revisionMargin + 10) // the margin covers it, so watchers go on
	assert.Equal(t, int64(3*revisionMargin), r.keys().Revision())

	r.backup()
	other := newLeaseRig(t)
	other.put("k", "v", 0)
	other.file = r.file
	other.restore()
	assert.Equal(t, int64(4*revisionMargin), other.keys().Revision())
}

// The doozer of release 1.2.0 copies the session of a file into backups and journals, and knows no attributes.
func TestCopyByAnEarlierReleaseKeepsLeases(t *testing.T) {
	r := newLeaseRig(t)
	r.put("leader", "A", 0xa)
	b := store.NewBuilder(store.JumpSize)
	for ev, err := range r.client.WatchState(t.Context(), "/**") {
		if assert.Equal(t, nil, err); ev.IsStateEnd() {
			break
		}
		assert.Equal(t, nil, b.Add(store.Event{Rev: ev.Rev, Path: ev.Path, Body: ev.Body, Session: ev.Session}))
	}
	s := store.New(1)
	assert.Equal(t, nil, errors.Join(s.Install(b), s.Check()))
	assert.Equal(t, []string{"leader=A a"}, withLeases(s.Snapshot().Keys()))
}

func TestImportOfOnlyLeasedKeysRaisesTheRevision(t *testing.T) {
	r := newLeaseRig(t)
	const text = `{"header":{"cluster_id":1,"revision":1000},"kvs":[{"key":"aw==","value":"dg==","lease":7}],"count":1}`
	assert.Equal(t, nil, errors.Join(os.WriteFile(r.file, []byte(text), 0o600), r.Import(t.Context(), "/plain", r.file)))
	assert.T(t, r.keys().Revision() < 1000)
	assert.Equal(t, nil, r.Import(t.Context(), "/etcd/kv", r.file))
	assert.Equal(t, int64(1000+revisionMargin), r.keys().Revision())
	assert.Equal(t, 0, len(withLeases(r.keys())))
}

// A reader that comes with a revision of the source must list again. This cluster never had that history.
func TestRevisionsOfTheSourceAreCompacted(t *testing.T) {
	isCompacted := func(r *leaseRig, revision int64) {
		_, readErr := r.keys().At(revision, keyspace.Everything())
		_, watchErr := r.keys().Changes(revision)
		assert.Equal(t, []error{keyspace.ErrCompacted, keyspace.ErrCompacted}, []error{readErr, watchErr}, revision)
	}
	r := newLeaseRig(t)
	r.importKey(5000)
	isCompacted(r, 4000)
	isCompacted(r, 5000)
	isCompacted(r, 5010) // the source has gone on after the copy
	own := r.keys().Revision()

	r.backup()
	other := newLeaseRig(t) // its own revisions are higher
	other.do(keyspace.Op{Kind: keyspace.Advance, Revision: own + 9000})
	other.file = r.file
	other.restore()
	isCompacted(other, own)
	isCompacted(other, own+20_000)

	r.put("k", "changed", 0) // a cluster keeps its own history
	r.restore()
	_, err := r.keys().At(own, keyspace.Everything())
	assert.Equal(t, nil, err)
}
