//go:build !unix

package localfile

import "os"

// openStream returns nil: open files have no names here.
func openStream(string) *os.File { return nil }
