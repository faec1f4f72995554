package socket

import (
	"errors"
	"os"
	"slices"
	"syscall"
)

var silences = []error{
	os.ErrDeadlineExceeded, syscall.ETIMEDOUT,
	syscall.EHOSTUNREACH, syscall.EHOSTDOWN, syscall.ENETUNREACH, syscall.ENETDOWN, syscall.EADDRNOTAVAIL,
	syscall.EPERM, syscall.EACCES, syscall.EINVAL, // of a local firewall, or of a route that drops packets
}

// IsSilence reports whether the error of a connection says nothing about the process at its address. The host of a process
// that has exited refuses the connection, and a load balancer closes it.
func IsSilence(err error) bool {
	return slices.ContainsFunc(silences, func(silence error) bool { return errors.Is(err, silence) })
}
