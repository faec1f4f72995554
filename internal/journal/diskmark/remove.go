package diskmark

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/ha/doozerd/internal/sys/localfile"
)

// Remove deletes the mark of a journal, if there is one. The disk then counts as a new one.
func Remove(journal string) error {
	if err := os.Remove(journal + Suffix); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return localfile.SyncDirectory(filepath.Dir(journal))
}
