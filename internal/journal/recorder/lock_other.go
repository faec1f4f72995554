//go:build !darwin && !linux

package recorder

import "os"

// lockFile does nothing: here the operator must see to it that only one process writes a journal.
func lockFile(*os.File) error { return nil }
