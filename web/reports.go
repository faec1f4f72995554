package web

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

const (
	// maxReports limits the reports that a page gets. It learns the number of all.
	maxReports = 1000

	// reportsInterval is how often the stream of a page looks for changed reports.
	reportsInterval = time.Second
)

var sessionFiles = store.MustParseGlob(store.SessionDir + "*")

// A reportingSession is a session whose owner is a report.
type reportingSession struct {
	id      string
	session ctl.Session
	report  ctl.Report
}

// reportsIn returns the reports of a version, by path and host. After an outage, a command has its report twice until
// the old session expires. It counts once.
func reportsIn(snap *store.Snapshot) (all []reportingSession) {
	seen := map[[2]string]bool{}
	for f := range snap.All(sessionFiles) {
		report, ok := ctl.ReportIn(f.Body)
		if !ok {
			continue
		}
		s := ctl.ParseSession(f.Body)
		if key := [2]string{s.User, s.Owner}; !seen[key] {
			seen[key] = true
			all = append(all, reportingSession{base(f.Path), s, report})
		}
	}
	slices.SortStableFunc(all, func(a, b reportingSession) int {
		return cmp.Or(cmp.Compare(a.report.Path, b.report.Path), cmp.Compare(a.report.Host, b.report.Host))
	})
	return all
}

// A reportCache lets all pages share one pass over the sessions. Without pages, it does nothing.
type reportCache struct {
	history history // with the sessions of all users

	mu   sync.Mutex
	read time.Time
	all  []reportingSession
}

func (c *reportCache) current() []reportingSession {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.read) >= reportsInterval/2 {
		c.all, c.read = reportsIn(c.history.Snapshot()), time.Now()
	}
	return c.all
}

// reportList is what a page knows about failing clients.
type reportList struct {
	All   []reportRow `json:"all,omitempty"`
	Count int         `json:"count,omitempty"`
}

type reportRow struct {
	ctl.Report
	ID   string `json:"id"` // of the session
	Root string `json:"root"`
	User string `json:"user,omitempty"`
}

func (l reportList) equal(other reportList) bool {
	return l.Count == other.Count && slices.Equal(l.All, other.All)
}

// visibleTo returns what a reader may learn.
func (c *reportCache) visibleTo(rights *access.Rights) (list reportList) {
	for _, s := range c.current() {
		sees, seesHost := rights.SeesReport(s.session, s.report)
		if !sees {
			continue
		}
		if !seesHost {
			s.report.Host, s.report.PID = "", 0
		}
		list.Count++
		if len(list.All) < maxReports {
			list.All = append(list.All, reportRow{s.report, s.id, s.report.Root(), printable(s.session.User)})
		}
	}
	return list
}
