//go:build !linux

package zombies

// ReapAsInit does nothing, because doozer is process 1 only in the containers of Linux.
func ReapAsInit() {}

// PauseReaping does nothing, like [ReapAsInit].
func PauseReaping() (resume func()) { return func() {} }
