//go:build !linux

package cluster

import "time"

// An exactTimer is an ordinary one here: only Linux has hosts with lines.
type exactTimer struct{}

func newExactTimer() exactTimer { return exactTimer{} }

func (exactTimer) sleepUntil(due time.Time) { time.Sleep(time.Until(due)) }

func (exactTimer) close() {}
