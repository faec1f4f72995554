//go:build !linux && !darwin

package leased

import (
	"context"
	"errors"
	"io"
	"os/exec"
)

var errNoJobs = errors.New("on this system, doozer cannot end a command in time: use Linux or macOS")

// Run returns an error.
func Run(context.Context, *exec.Cmd, Lease) error { return errNoJobs }

// Watch returns an error.
func Watch(io.Reader, io.Writer, []string) error { return errNoJobs }

// DieOfInterrupt does nothing.
func DieOfInterrupt() {}
