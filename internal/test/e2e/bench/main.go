// Command bench measures the speed and size of a single node, and prints tables in Markdown.
//
//	go run ./internal/test/e2e/bench                        the tables on stdout
//	go run ./internal/test/e2e/bench -o doc/dev/performance.md  writes them into the document's rows as well
//	go run ./internal/test/e2e/bench -only watch            one part
//
// An absolute rate depends on the machine and on what else runs there. So most figures are ratios: the node and what it
// is compared with are measured in turns. That is a smaller directory, or a node without waits. Figures are medians.
package main

import (
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

var parts = []report.Part{
	{Name: "memory", Title: "Memory", Measure: measureMemory},
	{Name: "daemon", Title: "Sets in a large tree", Measure: measureDaemon},
	{Name: "watch", Title: "Watches", Measure: measureWatch},
	{Name: "txn", Title: "Transactions", Measure: measureTxn},
	{Name: "users", Title: "Users", Measure: measureUsers},
	{Name: "listing", Title: "Listings through the Go client", Measure: measureListings},
	{Name: "walks", Title: "Commands that walk a directory, beside a steady writer", Measure: measureWalks},
	{Name: "web", Title: "The WebView", Measure: measureWeb},
}

func main() { report.Main("bench", parts, nil) }

// withNode runs f beside a node with the usual flags and some more.
func withNode(r *report.Run, f func(*e2e.Node) error, flags ...string) error {
	n, err := r.Bins.Start(e2e.Options{Flags: flags})
	if err != nil {
		return err
	}
	if err := f(n); err != nil {
		n.Kill()
		return err
	}
	return n.Stop()
}
