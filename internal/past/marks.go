package past

import "github.com/ha/doozerd/internal/journal"

// This file lets a pass begin near where an earlier one has been. Otherwise a loop of doozer wait, or a slow watch that
// needs many passes, would read the same segment again and again.

const (
	markDistance = 256 << 10 // in bytes
	maxMarks     = 8192      // for 2 GiB of journal; they take about 1 MiB
)

// marks has one mark for each stretch of a segment that a pass has read.
type marks map[stretch]journal.Mark

// A stretch is markDistance bytes of a segment. The time only finds candidates: [journal.Reader.GoTo] checks them.
type stretch struct{ segmentTime, index int64 }

func stretchOf(in *journal.Reader) stretch {
	return stretch{in.Header().Time.UnixMilli(), in.Offset() / markDistance}
}

// leaveMark notes the place of a reader that is between two transactions, once for each stretch.
func (r *replay) leaveMark(in *journal.Reader) {
	if r.marks == nil || stretchOf(in) == r.marked {
		return
	}
	mark, ok := in.Mark()
	if !ok || mark.Rev > r.border {
		return
	}
	if len(r.marks) >= maxMarks {
		clear(r.marks)
	}
	r.marked = stretchOf(in)
	r.marks[r.marked] = mark
}

// goToMark moves a new reader to the last mark of its segment before the wanted changes, and returns the rev of the mark.
func (r *replay) goToMark(s *segment, in *journal.Reader) (rev int64, ok bool) {
	best, segmentTime := journal.Mark{Rev: r.rev}, stretchOf(in).segmentTime
	for at, mark := range r.marks {
		isBetter := best.Rev < mark.Rev && mark.Rev <= r.after
		if at.segmentTime == segmentTime && isBetter && r.hasKept(mark.Rev) {
			best = mark
		}
	}
	return best.Rev, best.Rev > r.rev && in.GoTo(s, best)
}
