package journal

import (
	"errors"
	"io"

	"github.com/ha/doozerd/internal/ctl"
)

// A Place is in a file, between two records and outside of transactions.
type Place struct {
	Boundary
	Cluster  string // id of the epoch of Rev
	Rev      int64  // the records before have everything up to there
	LogIndex uint64 // of Rev; 0 if it is unknown
	Change   int64  // rev of the last change, or of the snapshot
}

// After returns the place behind a record that ends a transaction or the snapshot. That record follows p, and ends at b.
func (p Place) After(r *Record, b Boundary) Place {
	p.Boundary, p.Rev, p.LogIndex = b, r.Rev, r.LogIndex
	if r.Cluster != "" {
		p.Cluster = r.Cluster
	}
	if r.Kind != Position {
		p.Change = r.Rev
	}
	return p
}

// A Summary is what one pass over a file finds, besides the data.
type Summary struct {
	Header    Record
	Version   int    // that the complete transactions need, or that the file has if that is higher
	Identity  string // of its durable cluster, or ""
	StateRev  int64  // of the snapshot
	StateSize int64  // with the snapshot alone; 0 if that is incomplete
	End       Place  // behind the last complete transaction
	Size      int64  // of all intact records
	Synced    int64  // see [Reader.Synced]
	Committed int64  // the highest [Record.Committed]

	Damage *DamageError // why the rest cannot be read, or nil
}

// IsWhole reports whether the file lacks at most an end that was never stored.
func (s *Summary) IsWhole() bool { return s.StateSize > 0 && (s.Damage == nil || s.Damage.Torn) }

// IsContinued reports whether a record follows the snapshot. A backup has none.
func (s *Summary) IsContinued() bool { return s.End.Offset > s.StateSize }

// Summarize reads and checks a file. Damage is no error.
func Summarize(in io.Reader) (*Summary, error) {
	return scan(in, func(*Record, string) error { return nil })
}

// SummarizeAdopted is Summarize up to the first change that a line of epochs has not adopted. If that is in the
// snapshot, StateSize is 0.
func SummarizeAdopted(in io.Reader, line ctl.Ancestors) (*Summary, error) {
	return scan(in, func(r *Record, cluster string) error {
		switch {
		case r.Kind == File || r.Kind == KeyHistory || line.Includes(cluster, r.Rev):
			return nil
		case r.Kind == Position: // only pulses are lost, and the next epoch may follow
			return errSkip
		}
		return errEnough
	})
}

// Results of a visit.
var (
	errEnough = errors.New("the scan ends before this record")
	errSkip   = errors.New("this record does not count")
)

// scan gives visit each record behind the header, with the id of its epoch. The body is valid only during the call.
func scan(in io.Reader, visit func(r *Record, cluster string) error) (*Summary, error) {
	s := new(Summary)
	r, err := NewReader(in)
	if err == nil {
		s.Header, s.Version, s.End.Cluster, r.borrows = r.Header(), r.version, r.Cluster(), true
	}
	var record Record
	for err == nil {
		if record, err = r.next(); err == nil {
			err = visit(&record, r.Cluster())
		}
		if err == nil {
			s.note(&record, r)
		} else if errors.Is(err, errSkip) {
			err = nil
		}
	}
	if errors.Is(err, io.EOF) || errors.Is(err, errEnough) || errors.As(err, &s.Damage) {
		return s, nil
	}
	return nil, err
}

func (s *Summary) note(record *Record, r *Reader) {
	s.Size, s.Synced, s.Committed = r.Offset(), r.Synced(), max(s.Committed, record.Committed)
	if record.Path == ctl.QuorumPath {
		s.Identity = ctl.ParseQuorum(string(record.Body)).Identity
	}
	if record.More {
		return
	}
	s.Version = max(s.Version, record.Version())
	if record.Kind == StateEnd {
		s.StateRev, s.StateSize = record.Rev, r.Offset()
	}
	if record.Kind != File && record.Kind != KeyHistory {
		s.End = s.End.After(record, r.Boundary())
	}
}
