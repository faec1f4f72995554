// Package verdict compares what writers were told with the history of changes.
//
// It must know neither doozerd nor etcd, so that both are judged alike.
package verdict

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// A Change is known by its fields. No two requests may ask for the same one.
type Change struct {
	Path, Body string
	IsDel      bool
}

// An Event is a change in the history.
type Event struct {
	Change
	Rev int64
}

// An Outcome is what an answer says about a write.
type Outcome int

// The outcomes.
const (
	Acknowledged Outcome = iota
	Conflict             // the precondition did not hold, so nothing was written
	Refused              // any other error that promises that nothing was written
	Unknown
)

// A Request is a call or a command, with its answer.
type Request struct {
	Kind      string
	IsRead    bool
	IsCommand bool
	IsRace    bool   // other writers change the same file, so a Conflict is no failure
	Change    Change // zero if the history does not show the request
	Base      int64  // if IsRace: the rev of the file that the precondition demands, or 0 for no file

	IsExcused bool // it began while no server ran, so its error is no failure, but must be true
	Outcome   Outcome
	Rev       int64 // 0 if the answer has none
	Err       error
	Took      time.Duration
}

// A Verdict counts the writes that went wrong. One write can count in several ways.
type Verdict struct {
	Writes  int
	Failed  int // with an error, whether or not the write was applied
	Doubled int // applied more than once
	Late    int // applied after a later write of the same writer
	Untrue  int // the history contradicts the answer or the precondition

	ClientWait, CommandWait time.Duration // the longest of each
	Examples                []string
}

// maxExamples limits the examples of each way to go wrong.
const maxExamples = 3

// IsClean reports whether each write was applied once, in its turn, and got its true result.
func (v Verdict) IsClean() bool { return v.Failed+v.Doubled+v.Late+v.Untrue == 0 }

// Add includes the verdict of another run.
func (v *Verdict) Add(other Verdict) {
	v.Writes += other.Writes
	v.Failed += other.Failed
	v.Doubled += other.Doubled
	v.Late += other.Late
	v.Untrue += other.Untrue
	v.ClientWait = max(v.ClientWait, other.ClientWait)
	v.CommandWait = max(v.CommandWait, other.CommandWait)
	v.Examples = append(v.Examples, other.Examples...)
}

// Judge takes the requests of each writer, which began each one after the end of the previous one, and the history in
// the order of its revs.
func Judge(writers [][]Request, history []Event) Verdict {
	j := judge{revs: map[Change][]int64{}, replaced: map[Event]int64{}}
	latest := map[string]int64{}
	for _, e := range history {
		j.revs[e.Change] = append(j.revs[e.Change], e.Rev)
		j.replaced[e] = latest[e.Path]
		latest[e.Path] = e.Rev
	}
	for _, requests := range writers {
		for _, r := range requests {
			j.checkAnswer(r)
		}
		j.checkOrder(requests)
	}
	return j.Verdict
}

type judge struct {
	Verdict
	revs     map[Change][]int64
	replaced map[Event]int64 // the rev of the previous change of the same file, or 0
}

func (j *judge) checkAnswer(r Request) {
	if r.IsCommand {
		j.CommandWait = max(j.CommandWait, r.Took)
	} else {
		j.ClientWait = max(j.ClientWait, r.Took)
	}
	if r.IsRead {
		return
	}
	j.Writes++
	hasLostRace := r.IsRace && r.Outcome == Conflict
	if r.Outcome != Acknowledged && !hasLostRace && !r.IsExcused {
		j.count(&j.Failed, "failed", r)
	}
	if r.Change == (Change{}) {
		return
	}
	switch revs := j.revs[r.Change]; {
	case len(revs) > 1:
		j.count(&j.Doubled, "doubled", r)
	case len(revs) == 0:
		if r.Outcome == Acknowledged {
			j.count(&j.Untrue, "acknowledged, but lost", r)
		}
	case r.Outcome == Conflict || r.Outcome == Refused:
		j.count(&j.Untrue, "refused, but applied", r)
	case r.Outcome == Acknowledged && r.Rev != 0 && r.Rev != revs[0]:
		j.count(&j.Untrue, "acknowledged with another rev", r)
	case r.IsRace && j.replaced[Event{r.Change, revs[0]}] != r.Base:
		j.count(&j.Untrue, "applied against its precondition", r)
	}
}

func (j *judge) checkOrder(requests []Request) {
	next := int64(math.MaxInt64) // the lowest rev of the later writes that were acknowledged
	for _, r := range slices.Backward(requests) {
		revs := j.revs[r.Change]
		if len(revs) == 0 {
			continue
		}
		if slices.Max(revs) > next {
			j.count(&j.Late, "late", r)
		}
		if r.Outcome == Acknowledged {
			next = min(next, revs[0])
		}
	}
}

func (j *judge) count(counter *int, what string, r Request) {
	*counter++
	if *counter <= maxExamples {
		j.Examples = append(j.Examples, fmt.Sprintf("%s: %s %s: rev %d, error %v, after %v; the history has the revs %v",
			what, r.Kind, r.Change.Path, r.Rev, r.Err, r.Took.Round(time.Millisecond), j.revs[r.Change]))
	}
}
