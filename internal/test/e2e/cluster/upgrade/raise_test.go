package upgrade

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// Only doozer upgrade raises a cluster, under writes, and only when all hosts are ready. From then on a node of the last
// release is refused, with or without its journal, while the commands of that release keep working.
func TestRaiseToLevel4EndsTheWayBack(t *testing.T) {
	for name, setup := range map[string]string{"in memory": "", "durable": "disks 1 2 3"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, err := cluster.New(present, cluster.Options{Hosts: hosts})
			assert.Equal(t, nil, err)
			t.Cleanup(func() {
				if t.Failed() {
					t.Log(c.Logs())
				}
				c.Close()
			})
			run := func(script string) {
				t.Helper()
				sh(t, c, fmt.Sprintf(`
					old=%s new=%s
					fails() { ! "$@"; }
					`, filepath.Dir(last.Doozerd), filepath.Dir(present.Doozerd))+script)
			}
			run(setup + "\n" + `PATH="$old:$PATH" start 1 2 3; voting 1 2 3`)
			w, err := c.StartWorkload(hosts)
			assert.Equal(t, nil, err)
			t.Cleanup(w.Close)

			run("move 1 $new" + untilNext(t, c.Addr(1)) + "move 2 $new" + untilNext(t, c.Addr(2)) + `
				fails ask 1 upgrade 2>$dir/refusal
				grep "$(addr 3).* runs a release before" $dir/refusal
				fails reminds 1
				move 3 $new` + untilNext(t, c.Addr(3)) + `
				eventually reminds 1
				is_at 1 3
				[ "$(ask 1 upgrade)" = 'the cluster is at level 4' ]
				for n in 1 2 3; do eventually is_at $n 4; fails reminds $n; done`)
			assert.Equal(t, nil, w.Progress(10))

			run(`
				PATH="$old:$PATH" through
				PATH="$old:$PATH" doozer backup $dir/backup
				kill $(pid 3); ended 3
				if [ -d $dir/disk.3 ]; then
					PATH="$old:$PATH" launch 3
					logs 3 'the file has a later format'
					kill -9 $(pid 3); ended 3
					mv $dir/disk.3 $dir/kept
				fi
				PATH="$old:$PATH" launch 3
				logs 3 'no version of the protocol in common'
				eventually grep 'the cluster is at level 4, which needs doozerd 1.17.0' $dir/log.1 $dir/log.2
				fails ask 3 -timeout 1s rev
				kill -9 $(pid 3); ended 3
				[ ! -d $dir/kept ] || mv $dir/kept $dir/disk.3
				launch 3` + untilNext(t, c.Addr(3)) + "through")
			assert.Equal(t, nil, w.Progress(10))
			assert.Equal(t, nil, w.End(1, 2, 3))
			assert.Equal(t, nil, c.Complaints())
		})
	}
}
