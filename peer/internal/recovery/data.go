package recovery

import (
	"cmp"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// decidedRev returns the newest rev of which it is certain that the cluster had decided it. Votes may decide something else than their
// cluster did, unless each of its majorities needed the process that has them.
func decidedRev(j *codec.Journal) int64 {
	if j.Complete {
		return j.Rev
	}
	return cmp.Or(j.Known, j.Rev)
}

// IsNewer reports whether a cluster that goes on from a loses nothing that was decided of b. Both have data.
func IsNewer(a, b *codec.Journal) bool {
	if a.Cluster == b.Cluster {
		return decidedRev(a) >= decidedRev(b)
	}
	origin := ctl.ParseOrigin([]byte(a.Origin))
	return origin.Has(b.Cluster) || isFromLater(a, b) && origin.Shares(ctl.ParseOrigin([]byte(b.Origin)))
}

// IsBetter reports whether a cluster should go on from a, and not from b. Of two that are equally new, one has more votes. If these are
// equal, too, a process that took part in the last change is better than one that has fetched the data since: only the first knows how long
// clients of the lost cluster may still have locks.
func IsBetter(a, b *codec.Journal) bool {
	if !IsNewer(a, b) || !IsNewer(b, a) {
		return IsNewer(a, b)
	}
	if a.Rev != b.Rev {
		return a.Rev > b.Rev
	}
	return a.Memory && (!b.Memory || a.Time < b.Time)
}

// isFromLater reports whether the cluster of a is later than that of b, although it has not gone on from there. Then the cluster of b has
// never called anything stored.
func isFromLater(a, b *codec.Journal) bool {
	return a.Disks != "" && b.Disks != "" && a.Rev/store.JumpSize > b.Rev/store.JumpSize
}
