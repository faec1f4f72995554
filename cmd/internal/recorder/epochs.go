package recorder

import (
	"math"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/store"
)

// This file has what a journal does for the epochs of a durable cluster: see doc/dev/epochs.md.

func epochOf(rev int64) int64 { return rev / store.JumpSize }

// followsEpochs reports whether a segment can continue in the next epoch. Only a node knows what it has fetched for that.
func (f *segmentWriter) followsEpochs() bool { return f.near != nil && f.cluster.Quorum.Commits() }

// spansEpochs reports whether only epochs may lie between a place and the cluster, and no forced recovery.
func (f *segmentWriter) spansEpochs(end journal.Place) bool {
	return f.followsEpochs() && end.Rev >= f.cluster.Quorum.Since
}

// adoptedEnd returns the place at which a segment can go on. Its Rev is 0 if there is none. found may be nil.
func (f *segmentWriter) adoptedEnd(found *Found) (end journal.Place, err error) {
	if found == nil || !found.IsWhole() || found.End.Cluster != f.cluster.Cluster && !found.IsContinued() {
		return end, nil
	}
	if !f.mayContinue(found.Header.Scope) {
		return end, nil
	}
	end = found.End
	if !f.mayGoOn(end) && f.spansEpochs(end) && f.isOfThisLine(found) {
		end, err = f.endOfAdopted(f.File)
	}
	if err != nil || !f.mayGoOn(end) {
		return journal.Place{}, err
	}
	return end, nil
}

// epochBegunBy returns the id of the epoch whose first change is ev, or "" unless that epoch continues the segment and
// leads to the cluster. The caller holds f.mu.
func (f *segmentWriter) epochBegunBy(ev *store.Event) string {
	end, origin := f.segment.end, ctl.ParseOrigin(ev.Body)
	if !f.spansEpochs(end) || ev.Path != ctl.OriginPath || len(origin) == 0 || !origin[:1].Includes(end.Cluster, end.Change) {
		return ""
	}
	epoch, _ := f.cluster.line().InEpochOf(ev.Rev)
	return epoch.Cluster
}

// isOfThisLine reports whether a segment is of an epoch of the durable cluster that is followed.
func (f *segmentWriter) isOfThisLine(found *Found) bool {
	identity := f.cluster.Quorum.Identity
	return identity != "" && (found.Identity == identity || found.Header.Cluster == identity)
}

// mayHaveReported returns the highest rev that the disk may have reported under its present identity. found may be nil.
func (f *segmentWriter) mayHaveReported(found *Found) int64 {
	if f.highest > 0 {
		return f.highest
	}
	isIntact := found != nil && found.IsWhole() && found.IsContinued()
	if isIntact && (found.End.Cluster == f.cluster.Cluster || f.isOfThisLine(found)) {
		return found.End.Rev
	}
	return math.MaxInt64
}

// keepIdentity is called before a segment with everything up to rev becomes the current one. If that may be less than the
// disk has reported, it gets a new identity. Otherwise a recovery could count on it for a write that it has lost.
func (f *segmentWriter) keepIdentity(mark diskmark.Mark, rev int64) (diskmark.Mark, error) {
	if mark.ID != "" && rev < f.reported {
		mark.ID = diskmark.NewID()
		if err := f.marked.Store(mark); err != nil {
			return mark, err
		}
		f.highest = 0
	}
	f.reported = 0
	return mark, nil
}
