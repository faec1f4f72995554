package diskmark

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/ha/doozerd/internal/sys/localfile"
)

// cleanSuffix follows the name of the journal.
const cleanSuffix = ".clean"

// A CleanStop says that the only voter of a cluster has stopped, so nothing was decided afterwards.
type CleanStop struct {
	Cluster    string
	LastChange int64 // the newest rev that is no pulse. A journal that has it lacks nothing
	Rev        int64 // the newest rev
}

// Store writes s beside a journal.
func (s CleanStop) Store(journal string) error {
	name, err := localfile.ResolveExisting(journal)
	if err != nil {
		return err
	}
	if exists, err := Exists(name); !exists {
		return err
	}
	f, err := localfile.OpenFile(name+cleanSuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, fileMode)
	if err != nil {
		return err
	}
	_, err = f.Write(appendLine(nil, fmt.Sprintf("%s %d %d", s.Cluster, s.LastChange, s.Rev)))
	return errors.Join(err, localfile.Sync(f), f.Close(), localfile.SyncDirectory(filepath.Dir(name)))
}

// ReadCleanStop returns what is stored beside the journal at a resolved path, or the zero value.
func ReadCleanStop(journal string) (s CleanStop, err error) {
	content, err := localfile.ReadFile(journal + cleanSuffix)
	if errors.Is(err, os.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return s, err
	}
	text, _ := cutLine(content)
	if _, err := fmt.Sscan(text, &s.Cluster, &s.LastChange, &s.Rev); err != nil {
		return CleanStop{}, fmt.Errorf("%s is damaged: %w", journal+cleanSuffix, err)
	}
	return s, nil
}

// RemoveCleanStop deletes that record from the disk. It must succeed before a cluster relies on the record: if that cluster
// crashes before its journal has begun, the one after it must not rely on the same stop.
func RemoveCleanStop(journal string) error {
	return errors.Join(os.Remove(journal+cleanSuffix), localfile.SyncDirectory(filepath.Dir(journal)))
}
