package core

import (
	"fmt"
	"time"

	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/warning"
)

// This file finds wrong clocks. Consensus does not need the time of day, but log and undo do: each change has the time
// of its proposer.

const (
	// MaxClockOffset is the difference between two clocks from which on the status advises of it.
	MaxClockOffset = 5 * time.Second

	// clockJitter is how much the offset of a clock may seem to vary.
	clockJitter = time.Second

	// clockMemory is how long the offset of a batch counts.
	clockMemory = time.Minute
)

// A clockOffset compares the clock of a proposer with that of this node.
type clockOffset struct {
	offset time.Duration // the time of its last batch, minus the time when that was applied
	at     time.Time

	// Since then, all of its batches have seemed old by about the offset steady. The time is zero if the last one has not.
	// A wrong clock keeps its offset, and the delay of a bad link varies.
	behindSince time.Time
	steady      time.Duration
}

// clockOffsets has the offset of each proposer, by its id.
type clockOffsets map[string]clockOffset

// record is called when a batch is applied.
func (o clockOffsets) record(proposer string, proposed, now time.Time) {
	if proposed.IsZero() {
		return
	}
	last, isKnown := o[proposer]
	if !isKnown {
		o.forgetOld(now)
	}
	next := clockOffset{offset: proposed.Sub(now), at: now}
	if next.offset <= -MaxClockOffset {
		next.behindSince, next.steady = last.behindSince, last.steady
		if next.behindSince.IsZero() || (next.offset-last.steady).Abs() > clockJitter {
			next.behindSince, next.steady = now, next.offset
		}
	}
	o[proposer] = next
}

func (o clockOffsets) forgetOld(now time.Time) {
	for id, c := range o {
		if now.Sub(c.at) > clockMemory {
			delete(o, id)
		}
	}
}

// advise names the members whose clocks differ from that of this node.
func (o clockOffsets) advise(s *clusterstatus.Status, now time.Time) {
	o.forgetOld(now)
	for _, m := range s.Members {
		c := o[m.ID]
		// A batch also seems old after a stall or on a slow link, but not for long, or not by more than the round trip.
		staysBehind := !c.behindSince.IsZero() && c.at.Sub(c.behindSince) >= MaxClockOffset
		relation := ""
		switch {
		case m.Self:
		case c.offset >= MaxClockOffset:
			relation = "ahead of"
		case staysBehind && c.offset+m.RoundTrip <= -MaxClockOffset && o[s.ID].behindSince.IsZero():
			relation = "behind"
		}
		if relation != "" {
			s.Warn(warning.Clock, fmt.Sprintf(
				"the clock of %s is %v %s that of this host, so log and undo get wrong times: synchronize the clocks",
				ctl.Printable(m.Addr), c.offset.Abs().Round(time.Second), relation))
		}
	}
}
