package peer

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/ha/doozerd/peer/codec"
)

// This file sends the reports of journals to the members that wait for disks. A lost report can only delay an answer.

// askForReports tells the other members that somebody waits here. Members of release 1.2.0 send only the reports up to
// the rev in the note, so it names the highest.
func (c *Core) askForReports() {
	c.disks.tellAt = c.raw + diskInterval
	c.tellOthers(codec.Note{Kind: codec.Journals, Sync: true, SyncRev: math.MaxInt64})
}

// otherWaits is called when another member has said that somebody waits there. It gets the newest reports now: they may
// have what it waits for, and an earlier one may be lost.
func (c *Core) otherWaits(id string) {
	d := &c.disks
	reports := c.journals.reports(c.raw)
	if _, known := d.others[id]; known { // the other members send it their own reports, which are newer than the copies here
		reports = slices.DeleteFunc(reports, func(r codec.JournalReport) bool { return r.Member != c.config.ID })
	}
	if len(reports) > 0 {
		c.note(codec.Note{Kind: codec.Journals, To: id, Journals: reports})
	}
	if d.others == nil {
		d.others = map[string]time.Duration{}
	}
	d.others[id] = c.raw
	c.wantDisks()
}

// tellWaiting sends the report of a journal to all members that wait.
func (c *Core) tellWaiting(r codec.JournalReport) {
	for _, id := range slices.Sorted(maps.Keys(c.disks.others)) {
		c.note(codec.Note{Kind: codec.Journals, To: id, Journals: []codec.JournalReport{r}})
	}
}
