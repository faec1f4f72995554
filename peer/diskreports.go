package peer

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/membership"
	"github.com/ha/doozerd/store"
)

// This file decides which member gets the report of a journal at once. Each report costs a frame, and under load half of them have nothing
// that the member waits for. A report that is not sent is like one that is lost: it can only delay an answer.

// An otherWaiter is another member where somebody waits for the disks. It may wait for its own batches, and for the revs that it has named.
type otherWaiter struct {
	askedAt  time.Duration // when it last said that somebody waits
	from, to int64         // the revs that it may wait for
}

// askForReports tells the other members that somebody waits here, and up to which rev.
func (c *Core) askForReports() {
	d := &c.disks
	d.tellAt, d.knownRev = c.raw+diskInterval, c.store.Snapshot().Rev()
	if len(d.waits) > 0 {
		d.knownRev = max(d.knownRev, d.waits[len(d.waits)-1].rev)
	}
	c.tellOthers(codec.Note{Kind: codec.Journals, Sync: true, SyncRev: d.knownRev})
}

// otherWaits is called when another member has said that somebody waits there, for the revs up to rev. It gets the newest reports now: they
// may have what it waits for, and an earlier one may be lost.
func (c *Core) otherWaits(id string, rev int64) {
	d := &c.disks
	reports := c.journals.reports(c.raw)
	w := d.others[id]
	if w == nil {
		if d.others == nil {
			d.others = map[string]*otherWaiter{}
		}
		w = new(otherWaiter)
		d.others[id] = w
	} else { // the other members send it their own reports, which are newer than the copies here
		reports = slices.DeleteFunc(reports, func(r codec.JournalReport) bool { return r.Member != c.config.ID })
	}
	if len(reports) > 0 {
		c.note(codec.Note{Kind: codec.Journals, To: id, Journals: reports})
	}
	if rev == 0 { // an older member names no rev, so it gets all reports
		rev = math.MaxInt64
	}
	w.askedAt, w.from, w.to = c.raw, 0, max(w.to, rev, c.store.Snapshot().Rev())
	c.wantDisks()
}

// noteBatch is called when a batch of a member has made the revs from first on, before any of its writes is answered. A pulse does not count:
// journals do not store it, so no report follows.
func (c *Core) noteBatch(proposer string, first int64, events []store.Event) {
	d := &c.disks
	if !d.wanted || !slices.ContainsFunc(events, func(e store.Event) bool { return e.Err == nil && !membership.IsApplied(e.Path) }) {
		return
	}
	last := c.store.Snapshot().Rev()
	if proposer == c.config.ID {
		d.knownRev = max(d.knownRev, last)
	} else if w := d.others[proposer]; w != nil {
		if c.journals.allHave(c.config.ID, w.to) {
			w.from = first
		}
		w.to = max(w.to, last)
	}
}

// allHave reports whether each disk whose journal follows a member has everything up to rev.
func (t *journalTable) allHave(member string, rev int64) bool {
	for _, m := range t.marks {
		if m.member == member && m.host != "" && m.onDisk < rev {
			return false
		}
	}
	return true
}

// tellWaiting sends the report of a journal to the members that may wait for its new revs, which are those above before. A report of a
// problem, or of no progress, goes to all who wait: they must not count a disk that is no longer sure.
func (c *Core) tellWaiting(r codec.JournalReport, before int64) {
	hasAdvanced := before > 0 && r.Stored > before && r.Problem == ""
	for _, id := range slices.Sorted(maps.Keys(c.disks.others)) {
		w := c.disks.others[id]
		if hasAdvanced && (r.Stored < w.from || before >= w.to) {
			continue
		}
		c.note(codec.Note{Kind: codec.Journals, To: id, Journals: []codec.JournalReport{r}})
	}
}
