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

// maxReports limits the reports that a page gets. It learns the number of all.
const maxReports = 1000

var sessionFiles = store.MustParseGlob(store.SessionDir + "*")

// A reportingSession is a session whose owner is a report.
type reportingSession struct {
	id      string
	session ctl.Session
	report  ctl.Report
	vacant  string // see markVacant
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
			all = append(all, reportingSession{id: base(f.Path), session: s, report: report})
		}
	}
	slices.SortStableFunc(all, func(a, b reportingSession) int {
		return cmp.Or(cmp.Compare(a.report.Path, b.report.Path), cmp.Compare(a.report.Host, b.report.Host))
	})
	return all
}

// longestFailure returns the age of the oldest report. A report gets a new session when its status changes, so its own
// time counts. The time of the session counts, too, because the clock of the client may be ahead.
func longestFailure(all []reportingSession, now time.Time) (age time.Duration) {
	for _, s := range all {
		age = max(age, now.Sub(s.report.Since))
		if !s.session.Since.IsZero() {
			age = max(age, now.Sub(s.session.Since))
		}
	}
	return age
}

// markVacant gives each report the path of its master or the directory of its service, if that has no instance.
func markVacant(snap *store.Snapshot, all []reportingSession) {
	isVacant := map[string]bool{} // by directory
	for i, s := range all {
		switch p := s.report.Path; {
		case store.CheckPath(p) != nil: // it was cut
		case s.report.Command == "elect" && holderAt(snap, p) == "":
			all[i].vacant = p
		case s.report.Command == "hold":
			dir := parent(p)
			if _, isKnown := isVacant[dir]; !isKnown {
				isVacant[dir] = hasNoInstance(snap, dir)
			}
			if isVacant[dir] {
				all[i].vacant = dir
			}
		}
	}
}

// hasNoInstance reports whether nobody holds a file in a directory. It gives up after MaxHeld entries.
func hasNoInstance(snap *store.Snapshot, dir string) bool {
	for i := range MaxHeld {
		name, err := snap.Entry(dir, i)
		if err != nil {
			return true
		}
		if holderAt(snap, join(dir, name)) != "" {
			return false
		}
	}
	return false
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
	if time.Since(c.read) >= tickInterval/2 {
		snap := c.history.Snapshot()
		c.all = reportsIn(snap)
		markVacant(snap, c.all)
		c.read = time.Now()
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
	ID     string `json:"id"` // of the session
	Root   string `json:"root"`
	User   string `json:"user,omitempty"`
	Vacant string `json:"vacant,omitempty"` // see markVacant
}

func (l reportList) equal(other reportList) bool {
	return l.Count == other.Count && slices.Equal(l.All, other.All)
}

// visibleTo returns what a reader may learn. Services and masters without an instance come first.
func (c *reportCache) visibleTo(rights *access.Rights) (list reportList) {
	var vacant, others []reportRow
	for _, s := range c.current() {
		sees, seesHost := rights.SeesReport(s.session, s.report)
		if !sees {
			continue
		}
		if !seesHost {
			s.report.Host, s.report.PID = "", 0
		}
		list.Count++
		rows := &vacant
		if s.vacant == "" || !rights.SeesAll(s.vacant) {
			s.vacant = ""
			rows = &others
		}
		if len(*rows) < maxReports {
			*rows = append(*rows, reportRow{s.report, s.id, s.report.Root(), printable(s.session.User), s.vacant})
		}
	}
	list.All = append(vacant, others...)[:min(list.Count, maxReports)]
	return list
}
