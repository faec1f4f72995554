// Package reread repeats a read of the present whose rev has left the history. The server keeps the rev for the connection
// that has asked for it, so that happens only if the client changes servers meanwhile. It must not repeat a write.
package reread

import (
	"errors"

	"github.com/ha/doozerd/client"
)

const attempts = 3

// Present calls read again while it fails with TOO_LATE, and mayRepeat agrees. mayRepeat may be nil.
func Present(read func() error, mayRepeat func() bool) (err error) {
	for range attempts {
		err = read()
		if !errors.Is(err, client.ErrTooLate) {
			break
		}
		if mayRepeat != nil && !mayRepeat() {
			break
		}
	}
	return err
}
