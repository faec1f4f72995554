//go:build !unix

package shell

import (
	"errors"
	"os/exec"
)

// Without process groups only the shell itself is ended, by its context.

func runSession(cmd *exec.Cmd) error { return cmd.Run() }

func startProbe(*exec.Cmd) (kill func(), err error) { return nil, errors.ErrUnsupported }
