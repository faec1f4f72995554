package socket

import (
	"errors"
	"io"
	"slices"
	"syscall"
)

// ClosedByServer reports whether err says that the server has closed the connection before it had answered. A node does
// that while it looks for its cluster. It also happens if only one side uses TLS.
func ClosedByServer(err error) bool {
	closed := []error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET, syscall.EPIPE}
	return slices.ContainsFunc(closed, func(e error) bool { return errors.Is(err, e) })
}
