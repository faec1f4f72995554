package loader

import (
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/segments"
	"github.com/ha/doozerd/internal/sys/localfile"
	"github.com/ha/doozerd/store"
)

// ReadChanges is [journal.ReadChanges] for all segments of the journal at path, which may be written meanwhile. It stops
// at a gap between two of them.
func ReadChanges(path string, line ctl.Ancestors, after, upTo int64, take func([]store.Event) error) (int64, error) {
	parts, err := segments.ListAfter(path, after)
	for k := 0; err == nil && k < len(parts) && after < upTo; k++ {
		file, openErr := localfile.OpenReader(parts[k])
		if openErr != nil {
			return after, openErr
		}
		after, err = journal.ReadChanges(file, line, after, upTo, take)
		file.Close()
	}
	return after, err
}
