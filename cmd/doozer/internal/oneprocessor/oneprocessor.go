// Package oneprocessor makes a process begin on one processor. Otherwise, the Go runtime starts threads while it initialises packages, and
// wakes them again and again. That takes more than a request to a server, or than to record a change in a journal.
//
// Import it in main: it depends on nothing, so it comes early.
package oneprocessor

import "runtime"

func init() { runtime.GOMAXPROCS(1) }
