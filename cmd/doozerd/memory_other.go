//go:build !linux

package main

// resourceLimits returns nothing: macOS does not apply ulimit -d and ulimit -v to the heap of a Go program.
func resourceLimits() []uint64 { return nil }
