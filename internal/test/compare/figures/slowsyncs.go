package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// slowSyncs starts a node each of whose syncs takes 110 ms. A segment ends after 30 MiB of changes.
const slowSyncs = `
export PATH="$dir/slow:$PATH" doozerd="$(command -v doozerd)"
mkdir "$dir/slow"
cat >"$dir/slow/doozerd" <<'END'
#!/bin/sh
exec strace -D -f --seccomp-bpf -qq -o /dev/null -e trace=fsync,fdatasync -e inject=fsync,fdatasync:delay_exit=110ms \
	"$doozerd" "$@"
END
chmod +x "$dir/slow/doozerd"
run 1 -durable -journal "$dir/journal.1" -journal-maxsize 240MiB
serving 1
`

const slowSyncsFloor = 15 // seconds

func measureSlowSyncs(r *report.Run) error {
	var took []float64
	for range fewRounds() {
		span, err := timeNewSegment(r)
		if err != nil {
			return err
		}
		took = append(took, span.Seconds())
	}
	figure := report.Plain("a new segment of 30 MB, if a sync takes 110 ms", "%s", report.Spread(took, "s"))
	r.Add(figure.EachAtMost(slowSyncsFloor, "s", took))
	return nil
}

// timeNewSegment writes large values until a new segment begins, and then small ones until it is complete.
func timeNewSegment(r *report.Run) (time.Duration, error) {
	c, err := cluster.New(r.Bins, cluster.Options{Hosts: 1, Flags: noWeb})
	if err != nil {
		return 0, err
	}
	defer c.Close()
	if _, err := c.Sh(slowSyncs); err != nil {
		return 0, fmt.Errorf("%w\n%s", err, c.Logs())
	}
	ctx, cancel := context.WithTimeout(context.Background(), largeTimeout)
	defer cancel()
	conn, err := openDoozer(ctx, c.Addr(1))
	if err != nil {
		return 0, err
	}
	defer conn.close()
	isUnfinished := func() bool {
		_, err := os.Stat(c.File("journal", 1) + ".new")
		return err == nil
	}
	var began time.Time
	for k := 0; err == nil && (k < 2 || !isUnfinished()); k++ { // the first segment is new, too
		began = time.Now()
		err = conn.set(ctx, fmt.Sprint("file", k), make([]byte, largeValue))
	}
	for err == nil && isUnfinished() {
		err = conn.set(ctx, "probe", nil)
	}
	return time.Since(began), err
}
