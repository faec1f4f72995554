//go:build !linux

package cluster

import (
	"errors"
	"time"
)

// WithSlowSyncs fails: it needs seccomp.
func WithSlowSyncs(time.Duration, func() error) error {
	return errors.New("syncs can be delayed only on Linux")
}
