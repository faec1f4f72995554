//go:build !linux

package leased

// Other systems do not say which processes are left of a job, so its session ends when its time is over.

func startOf(int) (since uint64, ok bool) { return 0, false }

func jobHasEnded(int, uint64) bool { return false }
