package cluster

import (
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// renameWords run the hosts with the names db1 to db3 in /etc/hosts. If $tls is set, each has a certificate that is valid
// only for its address in -l.
const renameWords = `
	host() { echo nsenter --net=/run/netns/$yard$1 unshare --mount sh $dir/named; }
	as() { # host, address, list
		[ -z "$tls" ] || doozer cert $dir/certs $2
		run $1 -l $2 -a $3 ${tls:+-tlscert $dir/certs/$2/cert.pem -tlskey $dir/certs/$2/key.pem -tlsca $dir/certs/ca.pem}
	}
	healthy() { on 1 doozer ${tls:+-tlsca $dir/certs/ca.pem} -a $1 -timeout 2s status | grep 'tolerates the failure of 1'; }
`

// The one list of -a changes from IP addresses to names, and back. Each host counts again before the next one stops.
func TestHostsAreRenamedInTurn(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	for _, setting := range []string{"tls=", "tls=yes"} {
		t.Run(setting, func(t *testing.T) {
			t.Parallel()
			need.Root(t)
			needHosts(t)
			c, err := New(bins, Options{Hosts: 3, Flags: testFlags, Env: []string{setting}})
			assert.Equal(t, nil, err)
			defer func() {
				if t.Failed() {
					t.Log(c.Logs())
				}
				c.Close()
			}()
			c.sh(t, renameWords+`
				for n in 1 2 3; do echo $net.$n db$n; done >$dir/hosts
				echo "mount --bind $dir/hosts /etc/hosts && exec \"\$@\"" >$dir/named
				disks 1 2 3
				for n in 1 2 3; do as $n $net.$n $net.1,$net.2,$net.3; done
				for n in 1 2 3; do eventually healthy $net.$n; done`)
			for _, prefix := range []string{"db", "$net."} {
				c.sh(t, renameWords+"p="+prefix+`
					for n in 1 2 3; do
						kill $(pid $n); ended $n
						as $n $p$n ${p}1,${p}2,${p}3
						eventually healthy $p$n
					done`)
			}
		})
	}
}
