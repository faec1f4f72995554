package web

import (
	"cmp"
	"iter"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ha/doozerd/store"
)

// MaxRecent limits the list of recent changes.
const MaxRecent = 20

// A recentChanges lists changes up to a rev, the newest first. Outside /ctl, they reach back further than history does.
type recentChanges struct {
	Rev     int64       `json:"rev"`
	Changes []eventView `json:"changes"`
}

// recent answers with the last changes in a directory. The parameter rev says up to which rev, or the parameter at up to which
// time. At the root, /ctl is left out: the members write there all the time.
func (v *View) recent(w http.ResponseWriter, r *http.Request) {
	args := r.URL.Query()
	dir := cmp.Or(args.Get("dir"), "/")
	rev, err := strconv.ParseInt(cmp.Or(args.Get("rev"), strconv.FormatInt(v.history.Rev(), 10)), 10, 64)
	var at time.Time
	if err == nil && args.Has("at") {
		at, err = time.Parse(time.RFC3339, args.Get("at"))
	}
	if err == nil && dir != "/" {
		err = checkDir(dir)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	c := recentChanges{Rev: min(rev, v.history.Rev()), Changes: []eventView{}}
	for e := range v.history.lastIn(dir, c.Rev) {
		if at.IsZero() || !e.When().After(at) { // clocks may be set back
			c.Changes = append(c.Changes, eventViewOf(e))
		}
		if len(c.Changes) == MaxRecent {
			break
		}
	}
	if args.Has("at") && len(c.Changes) < MaxRecent && v.past.HasJournal() && !store.IsInCtl(dir) {
		if c.Changes, err = v.recentInJournal(r.Context(), dir, c.Rev, at); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
	}
	if args.Has("at") && len(c.Changes) > 0 {
		c.Rev = c.Changes[0].Rev
	}
	v.sendJSON(w, r, http.StatusOK, c)
}

// lastIn yields the events below a directory up to rev, the newest first. At the root, it leaves /ctl out.
func (h history) lastIn(dir string, rev int64) iter.Seq[store.Event] {
	return func(yield func(store.Event) bool) {
		if store.IsInCtl(dir) {
			var events []store.Event
			h.eachMatching(store.MustParseGlob(dir+"/**"), h.oldestRev(), rev, func(e store.Event) { events = append(events, e) })
			for _, e := range slices.Backward(events) {
				if !yield(e) {
					return
				}
			}
			return
		}
		below := strings.TrimRight(globBelow(dir), "*")
		for e := range h.LastChanges(rev) {
			if strings.HasPrefix(e.Path, below) && !isHiddenIn(dir, e.Path) && !yield(e) {
				return
			}
		}
	}
}

// timeText returns a time in UTC with milliseconds, or "" if it is unknown.
func timeText(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format("2006-01-02T15:04:05.000Z07:00")
}
