package cluster

import (
	"fmt"
	"net"

	"github.com/ha/doozerd/internal/test/e2e"
)

// EtcdFunctions start servers for clients of etcd on some hosts.
//
// serve starts doozerd and waits until the nodes are voters; launchDoozerd does not wait. If $durable is set, they have journals.
//
// startEtcd starts etcd itself and waits until it serves; launchEtcd does not wait. It keeps its data below $data. It
// calls fsync only if $fsync is set and empty.
const EtcdFunctions = `
launchDoozerd() {
	local n k list=
	for k in $(seq "$founders"); do list="$list -a $net.$k:$port"; done
	for n; do run "$n" $list -etcd "$net.$n:2379" ${durable:+-durable -journal "$dir/journal.$n"}; done
}
serve() {
	launchDoozerd "$@"
	serving "$@"
	voting "$@"
}
launchEtcd() {
	local n list=
	for n in $(seq "$founders"); do list=$list,$n=http://$net.$n:2380; done
	for n; do
		touch "$dir/log.$n"
		stat -c %s "$dir/log.$n" >"$dir/from.$n"
		$(host $n) etcd --name $n --data-dir "${data-$dir}/$n" ${fsync---unsafe-no-fsync} \
			--listen-client-urls http://$net.$n:2379 --advertise-client-urls http://$net.$n:2379 \
			--listen-peer-urls http://$net.$n:2380 --initial-advertise-peer-urls http://$net.$n:2380 \
			--initial-cluster "${list#,}" >>"$dir/log.$n" 2>&1 </dev/null &
		echo $! >"$dir/pid.$n"
	done
}
startEtcd() {
	local n
	launchEtcd "$@"
	for n; do logs $n 'ready to serve client requests'; done
}
`

// StartForEtcdClients makes the hosts, and starts doozerd with -etcd on the founders.
func StartForEtcdClients(bins e2e.Binaries, o Options, durable bool) (*Cluster, error) {
	if durable {
		o.Env = append([]string{"durable=yes"}, o.Env...)
	}
	return startBy(bins, o, "serve")
}

// StartEtcd makes hosts, and starts the etcd in PATH on each. Each of env sets a variable of [EtcdFunctions].
func StartEtcd(bins e2e.Binaries, hosts int, env ...string) (*Cluster, error) {
	return startBy(bins, Options{Hosts: hosts, Env: env}, "startEtcd")
}

func startBy(bins e2e.Binaries, o Options, function string) (*Cluster, error) {
	c, err := New(bins, o)
	if err != nil {
		return nil, err
	}
	if _, err := c.Sh(EtcdFunctions + function + " $(seq $founders)"); err != nil {
		defer c.Close()
		return nil, fmt.Errorf("%w\n%s", err, c.Logs())
	}
	return c, nil
}

// EtcdAddrs returns the addresses of hosts 1 to n for clients of etcd.
func (c *Cluster) EtcdAddrs(n int) (addrs []string) {
	for _, addr := range c.Addrs(n) {
		host, _, _ := net.SplitHostPort(addr) // it is one of ours
		addrs = append(addrs, net.JoinHostPort(host, "2379"))
	}
	return addrs
}
