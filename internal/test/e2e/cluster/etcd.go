package cluster

import (
	"net"
)

// EtcdFunctions has the function serve, which starts doozerd on some hosts, with the port for clients of etcd, and waits until they
// are voters.
const EtcdFunctions = `
serve() {
	local n k list=
	for k in $(seq "$founders"); do list="$list -a $net.$k:$port"; done
	for n; do run "$n" $list -etcd "$net.$n:2379"; done
	serving "$@"
	voting "$@"
}
`

// EtcdAddrs returns the addresses of hosts 1 to n for clients of etcd.
func (c *Cluster) EtcdAddrs(n int) (addrs []string) {
	for _, addr := range c.Addrs(n) {
		host, _, _ := net.SplitHostPort(addr) // it is one of ours
		addrs = append(addrs, net.JoinHostPort(host, "2379"))
	}
	return addrs
}
