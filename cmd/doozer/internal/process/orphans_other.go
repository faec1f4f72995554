//go:build !linux

package process

const canAdopt = false

// AdoptOrphans does nothing: on this system, process 1 gets all orphans.
func AdoptOrphans() {}

// Children returns false.
func Children(int) (children []int, ok bool) { return nil, false }
