package transfer

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/past"
	"github.com/ha/doozerd/store"
)

// A ChangeSet collects the changes that a command makes, so that an undo can name exactly these. All methods accept nil.
//
// Invariant: its range has all changes of the command. Otherwise it has no range.
type ChangeSet struct {
	mu           sync.Mutex
	cluster      string
	tally        past.Tally
	isIncomplete bool
	hasKeys      bool // an import has written keys with their attributes, whose revs no server tells
}

// ErrRevsUnknown reports that a command may have made changes whose revs it has not learned.
var ErrRevsUnknown = errors.New("the revs of these changes are not known")

// Range returns the changes of the command. It is the zero Range if there are none, or if no range can name them.
func (s *ChangeSet) Range() (past.Range, error) {
	switch {
	case s == nil || s.cluster == "" || s.hasKeys:
		return past.Range{}, nil
	case s.isIncomplete:
		return past.Range{}, ErrRevsUnknown
	case s.tally.IsEmpty():
		return past.Range{}, nil
	}
	return s.tally.Range(s.cluster), nil
}

// begin comes before the first write. After an interruption or an outage, the server could not be asked.
func (s *ChangeSet) begin(ctx context.Context, cl *client.Client) (err error) {
	if s != nil {
		s.cluster, err = ClusterID(ctx, cl)
	}
	return err
}

// note takes the result of a transaction. revs is nil for keys, and has zeros where revs are not known.
func (s *ChangeSet) note(changes store.Transaction, revs []int64, err error) {
	isRefused := err != nil && !MayTakeEffect(err)
	if s == nil || isRefused {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	rev := revBefore(changes, revs)
	switch {
	case len(changes) == 0: // it has only moved the revision of etcd's keys
		return
	case err == nil && revs == nil:
		s.hasKeys = true
		return
	case err != nil || rev == 0:
		s.isIncomplete = true
		return
	}
	for _, c := range changes {
		if c.Op != store.Check {
			rev++
			s.tally.Add(c.Path, rev)
		}
	}
}

// revBefore returns the rev before a transaction, or 0. The writes of a transaction have consecutive revs, so one tells all.
func revBefore(changes store.Transaction, revs []int64) int64 {
	i := slices.IndexFunc(revs, func(rev int64) bool { return rev > 0 })
	if i < 0 {
		return 0
	}
	return revs[i] - int64(writesIn(changes[:i+1]))
}
