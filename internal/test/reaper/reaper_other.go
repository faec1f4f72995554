//go:build !linux

package reaper

import "os/exec"

// Supervise does nothing on this system.
func Supervise() {}

// CombinedOutput is cmd.CombinedOutput on this system.
func CombinedOutput(cmd *exec.Cmd) ([]byte, error) { return cmd.CombinedOutput() }
