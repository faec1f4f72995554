package upgrade

import (
	"path/filepath"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// moveWords are for the hosts in $list. whole waits until the record has exactly their disks, and counts one more write.
const moveWords = diskWords + `
	with() {
		local n hosts=
		for n in $list; do hosts="$hosts -a $(addr $n)"; done
		for n in ${@:2}; do mkdir -p $dir/volume$n; PATH="$1:$PATH" run $n $hosts -journal $dir/volume$n/journal -durable; done
	}
	carry() { down $1; mv $dir/volume$1 $dir/volume$2; }
	recorded() { [ "$(ask $1 get /ctl/disks)" = "$(for k in $list; do addr $k; done | xargs)" ]; }
	whole() {
		local n
		for n in $list; do eventually recorded $n; eventually says $n '"tolerates":1,"durable":true'; done
		voting $list
		[ "$(ask $n get -latest /steps)" = "$(cat $dir/steps)" ]
		echo "$list" >>$dir/steps
		ask $n set /steps -1 <$dir/steps
	}
`

// Release 1.6.0 counts a disk at any address. Each move of the manual works beside its members, and with its files.
func TestDisksMoveBesideRelease160(t *testing.T) {
	t.Parallel()
	env := []string{"old=" + filepath.Dir(relays.Doozerd), "new=" + filepath.Dir(present.Doozerd)}
	c, err := cluster.New(present, cluster.Options{Hosts: 9, Flags: "-w false", Env: env})
	assert.Equal(t, nil, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.Logs())
		}
		c.Close()
	})
	for _, step := range []string{
		`list='1 2 3'; : >$dir/steps; with $old 1 2 3`,
		// In turn.
		`list='2 3 4'; carry 1 4; with $new 4`,
		`list='3 4 5'; carry 2 5; with $new 5`,
		`list='4 5 6'; carry 3 6; with $old 6`,
		// Two together.
		`list='4 7 8'; carry 5 7; carry 6 8; with $old 7 8; down 4; with $new 4`,
		// Beside a dead host.
		`list='4 8 9'; down 8; carry 7 9; with $old 9; down 4; with $new 4; eventually ask 4 nop; with $old 8`,
		// All at once.
		`list='1 2 3'; carry 4 1; carry 8 2; carry 9 3; with $old 1; with $new 2 3`,
	} {
		t.Log(step)
		sh(t, c, moveWords+step+"; whole")
	}
	assert.Equal(t, nil, c.Complaints())
}
