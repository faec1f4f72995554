package upgrade

import (
	"path/filepath"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// volumeWords are for a single node whose containers 1 and 2 share a volume. step checks the writes so far, and adds one.
const volumeWords = `
	up() { PATH="$2:$PATH" run $1 -journal $dir/volume/journal $disk; }
	down() { kill $(pid $1); ended $1; }
	step() {
		[ "$(ask $1 get /steps)" = "$(cat $dir/steps)" ]
		echo "$2" >>$dir/steps
		eventually put_steps $1
	}
	put_steps() { ask $1 -sync set /steps -1 <$dir/steps; }
`

// The new node finds the old one, and leaves its disk alone.
func TestHostGoesUpWithAnOverlapAndBackOnOneDirectory(t *testing.T) {
	t.Parallel()
	for name, disk := range map[string]string{"durable": "-durable", "journal": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			env := []string{"old=" + filepath.Dir(last.Doozerd), "new=" + filepath.Dir(present.Doozerd), "disk=" + disk}
			c, err := cluster.New(present, cluster.Options{Hosts: 2, Flags: "-w false", Env: env})
			assert.Equal(t, nil, err)
			t.Cleanup(func() {
				if t.Failed() {
					t.Log(c.Logs())
				}
				c.Close()
			})
			for _, script := range []string{
				`mkdir $dir/volume; : >$dir/steps; up 1 $old; serving 1; step 1 first`,
				// The old node stays, so the new one gives up.
				`cp $dir/volume/journal.disk $dir/mark; up 2 $new; ended 2; [ $(status 2) != 0 ]; logs 2 'another doozerd'`,
				`cmp $dir/volume/journal.disk $dir/mark; step 1 refused`,
				// The old node stops while the new one waits.
				`up 2 $new; logs 2 'waiting for the node'; step 1 overlap; down 1; serving 2; step 2 up`,
				`down 2; [ -e $dir/volume/journal.node ]; up 1 $old; serving 1; step 1 back`,
				`kill -9 $(pid 1); ended 1; up 1 $new; serving 1; step 1 'up after a crash'`,
				`kill -9 $(pid 1); ended 1; up 1 $old; serving 1; step 1 'back after a crash'`,
			} {
				t.Log(script)
				sh(t, c, volumeWords+script)
			}
		})
	}
}
