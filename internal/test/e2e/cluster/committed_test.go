package cluster

import (
	"testing"

	"github.com/ha/doozerd/internal/test/need"
)

// The disk takes no more bytes. The write is applied, as its error says, and appears only when the disk works again.
func TestNoInterfaceShowsWhatTheDisksLack(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	need.Programs(t, "etcdctl", "prlimit", "curl")
	c, err := StartForEtcdClients(bins, Options{Hosts: 1, Flags: "-w true"}, true)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, err = c.Sh(`
		export ETCDCTL_ENDPOINTS=$net.1:2379 ETCDCTL_COMMAND_TIMEOUT=5m ETCDCTL_DIAL_TIMEOUT=5m no_proxy='*' NO_PROXY='*'
		file=/etcd/kv/key
		reads() { echo $(doozer get $file) $(curl -s $net.1:8000/_/files$file) $(etcdctl get --consistency=s --print-value-only key); }
		eventually doozer stat /ctl/quorum
		eventually doozer put $file before
		read -r rev _ < <(doozer stat $file)
		set -x
		doozer -r $((rev + 1)) wait $file >waited &
		prlimit --fsize=1: --pid $(pid 1)
		[[ $(echo after | doozer set $file $rev 2>&1) =~ 'written, but not on' ]]
		! doozer -timeout 2s get -latest $file
		! doozer -timeout 2s lock -n /lock true
		[[ $(echo guarded | doozer set $file $rev 2>&1) =~ 'not written' ]]
		[ "$(reads)" = 'before before before' ]
		[ ! -s waited ]
		prlimit --fsize=unlimited: --pid $(pid 1)
		wait $!
		[ "$(reads)" = 'after after after' ]`)
	if err != nil {
		t.Fatal(err, c.Logs())
	}
}
