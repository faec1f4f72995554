package cluster

import (
	"errors"
	"io/fs"
	"os"
	"strings"

	"github.com/ha/doozerd/internal/journal"
)

// A JournalState is what a journal has outside /ctl, without the files of sessions. Of /ctl, it has only /ctl/origin.
type JournalState struct {
	Cluster string
	Rev     int64
	Files   map[string]string
}

// ReadJournal returns the newest state of a journal. A file that is empty or does not exist has none.
func ReadJournal(name string) (s JournalState, err error) {
	f, err := os.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return s, err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || info.Size() == 0 {
		return s, err
	}
	found, err := journal.ReadState(f, journal.Latest)
	if err != nil {
		return s, err
	}
	s = JournalState{Cluster: found.Header.Cluster, Rev: found.Rev, Files: map[string]string{}}
	for e, err := range found.Files() {
		if err != nil {
			return s, err
		}
		if !strings.HasPrefix(e.Path, "/ctl/") || e.Path == "/ctl/origin" {
			s.Files[e.Path] = string(e.Body)
		}
	}
	return s, nil
}
