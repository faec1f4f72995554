package explorer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
)

// This file tells how a violation comes about, in the words of doc/dev/epochs.md. The change 1.3 has the third rev of
// epoch 1.

func TestStory(t *testing.T) {
	sc := scenario{listed: "abc", ballots: 1, budget: aWrite, breaks: keepsCommitted, steps: []step{rollBack('c')}}
	story, _ := newWorld(sc).search()
	assert.Equal(t, `
1. a hears b, leads ballot 1, shows its journal up to 0.2.
2. b proposes the write 0.3.
3. b stores 0.3.
4. c applies 0.3, stores 0.3. That commits 0.3.
5. c restarts with its disk as it was at the start.
6. c hears a, promises ballot 1 to a, shows its journal up to 0.2.
7. a hears c, begins epoch 1 from 0.2, with the list (A at a, B at b, C at c).
Now epoch 1 lacks the committed change 0.3.`, "\n"+story)
}

// tell returns a line for each event of a path, and one for the violation.
func (w *world) tell(path []int32, violation string) string {
	var text strings.Builder
	s := w.firstState()
	for line, number := range path {
		var events []event
		var states []state
		w.eachEvent(s, func(e event, after state) {
			events = append(events, e)
			states = append(states, after)
		})
		fmt.Fprintf(&text, "%d. %s.\n", line+1, w.describe(events[number], &s, &states[number]))
		s = states[number]
	}
	return text.String() + "Now " + violation + "."
}

func (w *world) describe(e event, before, after *state) string {
	if e.kind == operates {
		return w.steps[before.stepsTaken].text
	}
	was, is := w.host(before, e.host), w.host(after, e.host)
	var deeds []string
	switch e.kind {
	case crashes:
		deeds = []string{"crashes and restarts"}
	case hears:
		deeds = append(w.describeView(e.view, before), w.describeBallot(was, is, before)...)
	case proposes:
		deeds = []string{"proposes " + w.describeChange(is.memory)}
	case follows:
		if is.memory != was.memory {
			deeds = append(deeds, "applies "+w.revOf(is.memory))
		}
		if is.journal != was.journal || deeds == nil {
			deeds = append(deeds, "stores "+w.revOf(is.journal))
		}
	}
	text := fmt.Sprintf("%c %s", letter(e.host), strings.Join(deeds, ", "))
	for n := range int8(maxEpochs) {
		committed := w.log(after, n).committed
		if committed != 0 && committed != w.log(before, n).committed {
			text += ". That commits " + w.revOf(committed)
		}
	}
	return text
}

func (w *world) describeView(v view, s *state) []string {
	var heard []string
	for k, m := range v {
		switch m {
		case 0:
		case w.host(s, k).machine:
			heard = append(heard, string(letter(k)))
		default:
			heard = append(heard, "a late message of "+string(letter(k)))
		}
	}
	if heard == nil {
		return []string{"hears nobody"}
	}
	return []string{"hears " + strings.Join(heard, " and ")}
}

// describeBallot returns the steps of the view change by which a host has changed.
func (w *world) describeBallot(was, is host, before *state) (deeds []string) {
	add := func(format string, arguments ...any) { deeds = append(deeds, fmt.Sprintf(format, arguments...)) }
	old, m := &w.messages.all[was.machine], &w.messages.all[is.machine]
	switch {
	case m.Leader == "" || m.sharesBallot(old):
	case m.Leader == m.id:
		add("leads ballot %d", m.Promised)
	default:
		add("promises ballot %d to %.1s", m.Promised, m.Leader)
	}
	if is.shown > was.shown {
		add("shows its journal up to %s", w.revOf(is.data()))
	}
	if m.Source != "" && m.Source != old.Source {
		add("names %.1s as the source", m.Source)
	}
	hasEntered := is.isMember && (!was.isMember || is.memory != was.memory)
	switch {
	case !hasEntered:
	case w.precedes(is.memory, w.log(before, w.epochOf(is.memory)).last):
		add("joins epoch %d", w.epochOf(is.memory))
	default:
		add("begins epoch %d from %s, with %s", w.epochOf(is.memory), w.revOf(was.data()), w.describeRecord(is.memory))
	}
	return deeds
}

func (w *world) describeChange(e id) string {
	if w.isRecord(e) {
		return w.describeRecord(e) + " as " + w.revOf(e)
	}
	return "the write " + w.revOf(e)
}

func (w *world) describeRecord(e id) string {
	list := func(disks []ctl.Disk) string {
		var words []string
		for _, d := range disks {
			words = append(words, fmt.Sprintf("%s at %.1s", d.ID, d.Addr))
		}
		return "(" + strings.Join(words, ", ") + ")"
	}
	record := w.recordOf(e)
	if record.Next == nil {
		return "the list " + list(record.Current)
	}
	return "the list " + list(record.Current) + " and the next list " + list(record.Next)
}

func (w *world) revOf(e id) string { return fmt.Sprintf("%d.%d", w.epochOf(e), w.placeInEpoch(e)) }
