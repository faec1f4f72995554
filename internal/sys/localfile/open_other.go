//go:build !unix

package localfile

import (
	"io/fs"
	"os"
)

// OpenFile is os.OpenFile.
func OpenFile(name string, flags int, mode fs.FileMode) (*os.File, error) {
	if err := injectedFault("open", name); err != nil {
		return nil, err
	}
	return os.OpenFile(name, flags, mode)
}
