package cluster

import (
	"testing"

	"github.com/ha/doozerd/internal/test/need"
)

// tlsWords are for a change between no TLS and TLS. ready N waits until host N takes writes and nothing is wrong. again N FLAG... starts
// host N again with these flags, besides the list. tls N prints the flags for its certificate. Clients use TLS while there is ca.pem.
const tlsWords = `
	fit() { doozer -timeout 5s -a "$(addr $1)" nop 2>/dev/null && doozer -a "$(addr $1)" status; }
	ready() { DOOZER_URI="$(addr $1)" eventually fit $1; }
	again() {
		local n=$1
		shift
		kill $(pid $n)
		ended $n
		run $n -a $(addr 1) -a $(addr 2) -a $(addr 3) "$@"
		serving $n
		ready $n
	}
	tls() { echo -tlscert $dir/tls$1.pem -tlskey $dir/key$1.pem -tlsca $dir/authority.pem; }
`

// A cluster gets TLS host by host while clients write, and gives it up in the same way.
func TestIntroduceTLSHostByHost(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	c := newCluster(t, Options{Hosts: 3, Flags: testFlags})
	c.sh(t, tlsWords+`
		launch 1 2 3
		serving 1 2 3
		for n in 1 2 3; do ready $n; done`)
	plain := c.work(t, 3)
	c.sh(t, tlsWords+`
		certify 30 1 2 3
		mv $dir/ca.pem $dir/authority.pem
		for n in 1 2 3; do mv $dir/cert$n.pem $dir/tls$n.pem; done
		for n in 2 3 1; do again $n $(tls $n) -tlsplain; done`)
	plain.progress(t)
	plain.end(t, 1, 2, 3)

	c.sh(t, `cp $dir/authority.pem $dir/ca.pem`)
	secured := c.work(t, 3)
	c.sh(t, tlsWords+`for n in 3 1 2; do again $n $(tls $n); done`)
	secured.progress(t)
	c.sh(t, tlsWords+`! doozer -timeout 5s -a "$(addr 1)" -tls=false -tlsca= nop 2>/dev/null`)

	c.sh(t, tlsWords+`for n in 1 3 2; do again $n $(tls $n) -tlsplain; done`)
	secured.progress(t)
	secured.end(t, 1, 2, 3)
	c.sh(t, `rm $dir/ca.pem`)
	plain = c.work(t, 3)
	c.sh(t, tlsWords+`for n in 2 1 3; do again $n; done`)
	plain.progress(t)
	plain.end(t, 1, 2, 3)
}
