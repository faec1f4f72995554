package recorder

import (
	"errors"
	"io"
	"os"

	"github.com/ha/doozerd/internal/localfile"
)

// Exclude keeps recorders from a journal until the result is closed. The error is [ErrLocked] if one runs. It creates no
// file, because that might belong to another user than the node.
func Exclude(file string) (io.Closer, error) {
	lock, err := localfile.OpenFile(file+lockSuffix, os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) {
		return io.NopCloser(nil), nil
	}
	if err != nil {
		return nil, err
	}
	if err := lockFile(lock); err != nil {
		lock.Close()
		return nil, err
	}
	return lock, nil
}
