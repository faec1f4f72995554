package main

import (
	"context"
	"fmt"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// measureTxn compares a transaction that sets 100 files with as many sets, each after the answer to the one before.
func measureTxn(r *report.Run) error {
	const files, rounds, goal = 100, 25, 10.0
	return withNode(r, func(n *e2e.Node) error {
		ctx := context.Background()
		c, err := client.Dial(ctx, n.Addr)
		if err != nil {
			return err
		}
		defer c.Close()
		body := make([]byte, bodySize)
		path := func(k int) string { return fmt.Sprint("/dir/f", k) }
		inTurn := func() error {
			for k := range files {
				if _, err := c.Set(ctx, path(k), client.Clobber, body); err != nil {
					return err
				}
			}
			return nil
		}
		atOnce := func() error {
			txn := c.Txn()
			for k := range files {
				txn.Set(path(k), client.Clobber, body)
			}
			_, err := txn.Commit(ctx)
			return err
		}
		if err := atOnce(); err != nil { // the first one raises the level of the cluster
			return err
		}
		found, err := report.Interleave(rounds, took(inTurn), took(atOnce))
		if err != nil {
			return err
		}
		r.Add(report.AtLeast("time of 100 sets in turn, to that of a transaction that does the same", goal,
			report.Ratio(found[0], found[1]), "%.1f", fmt.Sprintf(" (%.2f to %.2f ms)", report.Median(found[0]), report.Median(found[1]))))
		return nil
	})
}

// took returns a function that calls do and returns its time in milliseconds.
func took(do func() error) func() (float64, error) {
	return func() (float64, error) {
		begun := time.Now()
		err := do()
		return time.Since(begun).Seconds() * 1e3, err
	}
}
