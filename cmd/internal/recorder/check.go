package recorder

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/ha/doozerd/internal/journal"
)

// Nobody reads the current segment until a restart needs it. So the journal of a node checks it from time to time, while the
// memory of the node can still replace it.

// CheckInterval is the time between two checks of the current segment.
var CheckInterval = 10 * time.Minute

// checkRate is how many bytes a check reads in a second.
const checkRate = 32 << 20

// A damage is why a segment cannot be read.
type damage struct {
	segment *segment
	cause   error
}

// checkIfDue begins a check.
func (f *segmentWriter) checkIfDue(ctx context.Context, jobs *sync.WaitGroup, now time.Time) {
	if f.near == nil || f.phase != recording || f.isSuspect || now.Sub(f.checked) < CheckInterval {
		return
	}
	f.checked = now
	p := f.segment
	jobs.Go(func() {
		if err := p.check(ctx); err != nil {
			select {
			case f.damaged <- damage{p, err}:
			case <-ctx.Done():
			}
		}
	})
}

// check reads what the disk has of the segment, slowly.
func (p *segment) check(ctx context.Context) error {
	size := p.storedSize()
	read, err := journal.Summarize(&slowReader{ctx, io.NewSectionReader(p.file, 0, size)})
	if err == nil && read.Size != size {
		err = fmt.Errorf("the file is damaged at byte %d", read.Size)
	}
	return err
}

// noteDamage makes a new segment begin, unless that has happened during the check.
func (f *segmentWriter) noteDamage(d damage) {
	if d.segment == f.segment {
		f.isSuspect, f.buildAfter = true, time.Time{}
		f.warnf("%s: %v: the journal begins again from memory. Check the disk", f.File, d.cause)
	}
}

// A slowReader reads at checkRate until its context ends.
type slowReader struct {
	ctx context.Context
	in  io.Reader
}

func (r *slowReader) Read(b []byte) (int, error) {
	n, err := r.in.Read(b)
	select {
	case <-time.After(time.Duration(n) * time.Second / checkRate):
		return n, err
	case <-r.ctx.Done():
		return 0, r.ctx.Err()
	}
}
