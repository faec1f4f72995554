package sim

import (
	"io/fs"
	"math"
	"math/rand/v2"
	"syscall"
	"time"
)

// The drill "slow-marks" is the drill "epochs" on volumes where reading or storing a disk mark is slow, and may fail. The volumes
// are like this from the first start on, so the cluster must become durable on them.

const (
	slowestMark = 10 * time.Second
	markTimeout = 5 * time.Second // after which a node that starts takes the first read for a failure

	markFails        = "an access to the mark of %v fails"
	markFailsAtStart = "%v starts without having read its mark"
)

var errMark = &fs.PathError{Op: "read", Path: "journal.disk", Err: syscall.EIO}

func planSlowMarks(p *plan, r *rand.Rand) {
	planDurable(p, r)
	p.slowMarks = true
}

// slowDownMark draws a time from a millisecond to slowestMark. Each order of magnitude is equally likely.
func (k *disk) slowDownMark(r *rand.Rand) {
	k.markTime = time.Duration(float64(time.Millisecond) * math.Pow(float64(slowestMark/time.Millisecond), r.Float64()))
	k.markFailures = pick(r, 0, 0.1, 0.3)
}

// markAccesses is how many accesses a failing disk may need for its first mark. An attempt takes three, and begins anew if its first
// or its last one fails.
const markAccesses = 60

// timeForFailingMarks returns how long the slowest of the failing disks may need for its first mark.
func (d *epochs) timeForFailingMarks() (longest time.Duration) {
	for _, h := range d.hosts {
		if h.disk.markFailures > 0 && h.disk.mark.Host == "" {
			longest = max(longest, markAccesses*h.disk.markTime)
		}
	}
	return longest
}

// A markWait is the panic that puts off a job at its first access to a slow mark. The job has had no effect until then.
type markWait struct {
	length      time.Duration
	isExclusive bool // the other jobs wait, too, because the job locks the disk
}

// accessMark lets the job that runs wait for the mark, and returns the error of the access.
func (p *process) accessMark(wait markWait) error {
	k, r := p.disk, p.drill.r
	if k.markTime == 0 {
		return nil
	}
	wait.length = between(r, k.markTime/2, k.markTime)
	isStarting := p.stepper == nil // the first read is no job
	if !isStarting && !p.hasWaited {
		panic(wait)
	}
	fails := chance(r, k.markFailures)
	switch {
	case isStarting && (fails || wait.length > markTimeout):
		p.w.trace(markFailsAtStart, p.host)
	case fails:
		p.w.trace(markFails, p.host)
	default:
		return nil
	}
	return errMark
}

// runBeside runs a job after a delay, during which the journal keeps storing.
func (p *process) runBeside(job func(), delay time.Duration) {
	p.w.after(delay, func() {
		p.turn(func() {
			before := p.hasWaited
			p.hasWaited = true
			p.runJob(job)
			p.hasWaited = before
		})
	})
}
