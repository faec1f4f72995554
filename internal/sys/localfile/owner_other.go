//go:build !unix

package localfile

import (
	"io/fs"
	"os"
)

// keepOwner does nothing: here a file belongs to the user that made it.
func keepOwner(*os.File, fs.FileInfo) error { return nil }
