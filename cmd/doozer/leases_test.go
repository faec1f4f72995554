package main

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/server"
)

// A leaseRig is a cluster with the keys subnet, whose lease is long, and leader, whose lease is short. Both are "old".
type leaseRig struct {
	*testCluster
	lease int64  // the long one
	token string // of a user who may write all keys
}

func newLeaseRig(t *testing.T) leaseRig {
	r := leaseRig{testCluster: startCluster(t, peer.Config{}, true)}
	r.lease = r.grantLease()
	r.propose(keyspace.Lease{ID: shortLease, TTL: keyspace.ShortTTL}.Op(keyspace.Grant))
	r.putKey("subnet", "old", r.lease)
	r.putKey("leader", "old", shortLease)
	r.putKey("plain", "old", 0)
	r.token, _, _ = strings.Cut(r.mustRun("grant team -write /etcd/kv"), "\n")
	return r
}

// becomeUser lets all further commands run as the user. The node calls beforeWrite before each of their writes.
func (r leaseRig) becomeUser(beforeWrite func()) {
	addr := r.serveAgain(server.Config{Node: hookedNode{r.node, beforeWrite}, Desk: peer.Desk{Node: r.node}, RWSecret: clusterSecret, ROSecret: "reader"})
	r.options = []string{"-a", addr + "&sk=" + r.token}
}

func (r leaseRig) importText(options, text string) (int, string) {
	assert.Equal(r.t, nil, os.WriteFile(filepath.Join(r.dir, "keys.env"), []byte(text), 0o600))
	return r.run("import " + options + " /etcd/kv DIR/keys.env")
}

func (r leaseRig) values() string {
	state := r.state()
	return state[keyPath("subnet")] + " " + state[keyPath("leader")] + " " + state[keyPath("plain")]
}

const newKeys = "subnet=new\nleader=new\nplain=new\n"

func TestImportWritesAKeyWithALongLease(t *testing.T) {
	for _, options := range []string{"", "-delete"} {
		r := newLeaseRig(t)
		status, said := r.importText(options, newKeys)
		assert.Equal(t, 0, status, said)
		assert.Equal(t, "new old new", r.values(), options)
	}
}

func TestImportFailsIfItsUserCannotTellDataFromALock(t *testing.T) {
	for _, options := range []string{"", "-delete"} {
		r := newLeaseRig(t)
		r.becomeUser(func() {})
		status, said := r.importText(options, newKeys)
		assert.T(t, status == 2 && strings.Contains(said, "/etcd/kv/subnet: it has a lease"), said)
		assert.Equal(t, "old old old", r.values(), options)

		status, said = r.importText(options, "subnet=old\nplain=equal\n")
		assert.Equal(t, 0, status, said)
		status, said = r.importText(options+" -partial", newKeys)
		assert.Equal(t, 0, status, said)
		assert.Equal(t, "old old new", r.values(), options)
	}
}

func TestImportFailsIfAKeyGetsAnUnknownLeaseMeanwhile(t *testing.T) {
	r := newLeaseRig(t)
	r.becomeUser(sync.OnceFunc(func() { r.putKey("plain", "leased", r.lease) }))
	status, said := r.importText("", "plain=new\n")
	assert.T(t, status == 2 && strings.Contains(said, "it has a lease"), status, said)
	assert.Equal(t, "old old leased", r.values())
}

func TestExportWarnsOfLeasedKeysThatMayBeData(t *testing.T) {
	r := newLeaseRig(t)
	r.putKey(etcdLockKey, "held", r.lease)
	said := r.mustRun("export /etcd/kv DIR/copy")
	assert.T(t, strings.Contains(said, "keys with a lease are left out: 1, such as /etcd/kv/subnet."), said)

	r.becomeUser(func() {})
	said = r.mustRun("export -format json /etcd/kv DIR/copy.json")
	assert.T(t, strings.Contains(said, "keys with a lease are left out: 2, such as /etcd/kv/leader."), said)
}

func TestExportOfAUserSendsNoMailForLeases(t *testing.T) {
	r := newLeaseRig(t)
	inCron := func() string {
		var said strings.Builder
		e := r.env("export -format json /etcd/kv DIR/copy.json", &said)
		e.Terminal.Stderr = false
		assert.Equal(t, 0, run(t.Context(), e), &said)
		return said.String()
	}
	assert.T(t, strings.Contains(inCron(), "keys with a lease are left out"))
	r.becomeUser(func() {})
	assert.Equal(t, "", inCron())
}
