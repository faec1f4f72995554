package peer

import (
	"errors"
	"time"

	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/store"
)

// Marks is the mark of the disk of this host. Its methods may block, and are safe for concurrent use.
type Marks interface {
	ReadMark() (diskmark.Mark, error)

	// UpdateMark changes the mark atomically. It returns what the disk has stored.
	UpdateMark(change func(diskmark.Mark) diskmark.Mark) (diskmark.Mark, error)
}

// Storage is the disk of this host, as the view change of a durable cluster needs it. Its methods may block. The node
// calls only one of Hold, Load and Release at a time.
type Storage interface {
	Marks

	// Hold keeps the journal from storing more until Release. If the disk has an identity, Hold raises the lowest rev
	// that it takes to least. Then it reads the journal. It may be called again before Release.
	Hold(least int64) (HeldJournal, error)

	// Load returns the tree and the history of the held journal, with a skip to the rev first. It shares equal values
	// with similar.
	Load(first int64, similar *store.Snapshot) (*store.Builder, error)

	Release()
}

// replayStorage returns nil if the storage is none.
func (e *nodeState) replayStorage() backend.ReplayStorage {
	storage := e.surroundings.Storage
	if impatient, ok := storage.(*impatientStorage); ok {
		storage = impatient.Storage
	}
	replays, _ := storage.(backend.ReplayStorage)
	return replays
}

// A HeldJournal is what [Storage.Hold] has found.
type HeldJournal struct {
	Mark           diskmark.Mark // before it was raised
	Cluster        string        // id of the epoch; "" if there is no data
	Rev            int64
	Origin, Quorum string // content of these files in /ctl
	Committed      int64  // the rev of a change that a quorum of the disks has; 0 if none is known
	Damage         error  // why something that the journal had stored may be missing, or nil
	IsForeign      bool   // Damage only says that the journal has another cluster name, or is of a later release
}

// disk returns the identity of the disk if it counts. An empty or damaged disk does not: it may have been the only one
// of a quorum with a committed write.
func (j *HeldJournal) disk() string {
	if j.Cluster == "" || j.Damage != nil {
		return ""
	}
	return j.Mark.ID
}

// marks returns the mark of this host, or nil if it has no journal.
func (e *nodeState) marks() Marks {
	switch {
	case e.surroundings.Storage != nil:
		return e.surroundings.Storage
	case e.config.Journal != "":
		return diskmark.Beside(e.config.Journal)
	}
	return nil
}

// markTimeout is how long a node that starts with a list of hosts waits for its mark.
const markTimeout = 5 * time.Second

// impatientStorage lets a node start although its file system hangs. It can still join a cluster.
type impatientStorage struct {
	Storage
	hasStarted bool
}

func (s *impatientStorage) ReadMark() (diskmark.Mark, error) {
	if s.hasStarted {
		return s.Storage.ReadMark()
	}
	s.hasStarted = true
	var mark diskmark.Mark
	done := make(chan error, 1)
	go func() {
		var err error
		mark, err = s.Storage.ReadMark()
		done <- err
	}()
	select {
	case err := <-done:
		return mark, err
	case <-time.After(markTimeout):
		return diskmark.Mark{}, errors.New("the disk does not answer")
	}
}

// release lets the journal of r continue. r may be nil. The loop does not wait for that: on NFS or FUSE, closing a file
// can hang.
func (e *nodeState) release(r *Recovery) {
	isHeld := r != nil && (r.Disk != nil || r.File != nil)
	if !isHeld {
		return
	}
	disk, file := r.Disk, r.File
	r.Disk, r.File = nil, nil
	e.run(func() {
		if disk != nil {
			disk.Release()
		}
		if file != nil {
			file.Close()
		}
	})
}
