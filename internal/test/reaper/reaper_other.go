//go:build !linux

package reaper

import "os/exec"

// Supervise starts no supervisors on this system.
func Supervise() { resetIgnoredSignals() }

// CombinedOutput is cmd.CombinedOutput on this system.
func CombinedOutput(cmd *exec.Cmd) ([]byte, error) { return cmd.CombinedOutput() }
