package console

import (
	"context"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

const drainPoll = 10 * time.Millisecond

// AwaitReader returns when the reader of the pipe w has taken all that was written. If it exits before, the error is that
// of a write. Any other w is done at once.
func AwaitReader(ctx context.Context, w io.Writer) error {
	closed := UntilReaderCloses(ctx, w)
	for closed != ctx { // w is a pipe
		hasEnded := closed.Err() != nil
		if unread, err := unix.IoctlGetInt(int(w.(*os.File).Fd()), unix.TIOCINQ); err != nil || unread == 0 {
			break
		}
		if hasEnded {
			return context.Cause(closed)
		}
		select {
		case <-closed.Done():
		case <-time.After(drainPoll):
		}
	}
	return nil
}
