//go:build !linux

package process

// AdoptOrphans returns false: on this system, process 1 gets all orphans.
func AdoptOrphans() bool { return false }

// Children returns false.
func Children(int) (children []int, ok bool) { return nil, false }
