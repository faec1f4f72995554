package segments

import (
	"errors"
	"io"
	"os"

	"github.com/ha/doozerd/internal/sys/localfile"
)

// LockSuffix follows the name of a journal in the name of the file that its writer locks.
const LockSuffix = ".lock"

// ErrLocked reports that another process writes this journal.
var ErrLocked = errors.New("another process writes this journal")

// Exclude keeps recorders from a journal until the result is closed. The error is [ErrLocked] if one runs. It creates no
// file, because that might belong to another user than the node.
func Exclude(file string) (io.Closer, error) {
	lock, err := localfile.OpenFile(file+LockSuffix, os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) {
		return io.NopCloser(nil), nil
	}
	if err != nil {
		return nil, err
	}
	if err := Lock(lock); err != nil {
		lock.Close()
		return nil, err
	}
	return lock, nil
}
