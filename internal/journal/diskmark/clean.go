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

// ErrUnusableStop reports a record of a clean stop that is damaged, or cannot be deleted.
var ErrUnusableStop = errors.New("the record of a clean shutdown cannot be used")

// TakeCleanStop returns what is stored beside a journal, or the zero value. It first deletes that from the disk: if the
// next cluster crashes before its journal has begun, the one after it must not rely on the same stop. A record that cannot
// be read stays, so no cluster may begin after any error but [ErrUnusableStop].
func TakeCleanStop(journal string) (s CleanStop, err error) {
	name, err := localfile.ResolveExisting(journal)
	if err != nil {
		return s, err
	}
	content, err := localfile.ReadFile(name + cleanSuffix)
	if errors.Is(err, os.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return s, err
	}
	if err := errors.Join(os.Remove(name+cleanSuffix), localfile.SyncDirectory(filepath.Dir(name))); err != nil {
		return s, fmt.Errorf("%w: %w", ErrUnusableStop, err)
	}
	text, _ := cutLine(content)
	if _, err := fmt.Sscan(text, &s.Cluster, &s.LastChange, &s.Rev); err != nil {
		return CleanStop{}, fmt.Errorf("%w: %s is damaged: %w", ErrUnusableStop, name+cleanSuffix, err)
	}
	return s, nil
}
