//go:build !darwin && !linux

package segments

import "os"

// Lock does nothing: here the operator must see to it that only one process writes a journal.
func Lock(*os.File) error { return nil }
