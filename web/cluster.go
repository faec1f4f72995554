package web

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/internal/health"
)

// Cluster reports what a node knows about its cluster. Status is called often, and from any goroutine. The caller must not
// modify the result.
type Cluster interface{ Status() *clusterstatus.Status }

// A role is that of a member in its cluster.
type role string

const (
	roleVoter        role = "voter"        // holds a slot
	roleObserver     role = "observer"     // applies all changes, and accepts no writes
	roleUnregistered role = "unregistered" // holds a slot, but is not listed as a member
	roleGone         role = "gone"         // was a voter; its slot is free
)

func roleOf(m clusterstatus.Member) role {
	switch {
	case m.Addr == "":
		return roleUnregistered
	case m.Voter:
		return roleVoter
	}
	return roleObserver
}

// A memberView is a member as the cluster page and the metrics show it.
type memberView struct {
	ID       string `json:"id"`
	Addr     string `json:"addr"`
	Hostname string `json:"hostname"`
	Version  string `json:"version"`

	Role role   `json:"role"`
	Slot string `json:"slot"` // the name of its file in /ctl/cal; empty for an observer
	Self bool   `json:"self"` // this is the node that reports

	Applied   int64         `json:"applied"`     // the newest rev that it has reported as applied; 0: unknown
	Lag       int64         `json:"lag"`         // decisions behind the reporting node; negative: unknown
	RoundTrip time.Duration `json:"roundTripNs"` // 0: not measured
	Silence   time.Duration `json:"silenceNs"`   // since its last message; negative: unknown

	JournalSince time.Time `json:"journalSince,omitzero"` // when the oldest segment of its journal began; zero: unknown
}

// memberViewOf returns the view of a member. rev is the newest one that this node has applied.
func memberViewOf(m clusterstatus.Member, rev int64) memberView {
	view := memberView{
		ID: m.ID, Addr: m.Addr, Hostname: m.Hostname, Version: m.Version,
		Role: roleOf(m), Slot: m.Slot, Self: m.Self, Applied: m.Rev, Lag: -1, Silence: -1, JournalSince: m.JournalSince,
	}
	switch {
	case m.Self:
		view.Applied, view.Lag, view.Silence = rev, int64(m.Lag), 0
	case m.Known:
		view.RoundTrip, view.Silence = m.RoundTrip, m.Silence
		if health.IsLagKnown(m.Silence) {
			view.Lag = int64(m.Lag)
		}
	}
	return view
}

// problemsOf returns the problems in a status as sentences. The first one is urgent if there is no majority.
func problemsOf(s *clusterstatus.Status) []clusterstatus.Problem {
	problems := append([]clusterstatus.Problem{}, s.Problems...)
	if !s.Majority && s.WriteProblem() == nil {
		problems = slices.Insert(problems, 0, clusterstatus.Problem{Text: "nothing can be written: there is no majority", Urgent: true})
	}
	for i := range problems {
		p := &problems[i]
		p.Text, p.Steps = sentence(p.Text), slices.Clone(p.Steps)
		for k := range p.Steps {
			p.Steps[k].Text = sentence(p.Steps[k].Text)
		}
	}
	return problems
}

// sentence adds a capital letter to text, and a full stop unless the text ends with a command that people paste.
func sentence(text string) string {
	text = strings.ToUpper(text[:1]) + text[1:]
	if strings.Contains(text, ": doozer -a ") {
		return text
	}
	return text + "."
}

// A clusterView is the data of the cluster page. The page expects lists, not null.
type clusterView struct {
	Members   []memberView            `json:"members"` // those with a slot by slot, and then the others by id
	Former    []memberView            `json:"former"`  // voters that are gone, while nobody has their slots
	Problems  []clusterstatus.Problem `json:"problems"`
	Advice    []string                `json:"advice"`
	Disks     []clusterstatus.Disk    `json:"disks,omitempty"`
	CutOff    bool                    `json:"cut"` // the node hears no majority
	Size      int64                   `json:"size,omitempty"`
	Quota     int64                   `json:"quota,omitempty"`
	Tolerates *int                    `json:"tolerates,omitempty"`
	Durable   bool                    `json:"durable,omitempty"`

	Rev     int64   `json:"rev"`
	Oldest  int64   `json:"oldest"`
	Waits   int     `json:"waits"`
	Streams int     `json:"streams"`
	Conns   *int    `json:"conns,omitempty"`
	Uptime  float64 `json:"uptime"` // in seconds
	Rates   series  `json:"rates"`
}

// status answers with the data of the cluster page.
func (v *View) status(w http.ResponseWriter, r *http.Request) {
	s, rev := v.config.Members.Status(), v.history.Rev()
	view := clusterView{
		Members: []memberView{}, Former: []memberView{}, Problems: problemsOf(s), Advice: []string{},
		Disks: s.Disks, CutOff: !s.Majority, Size: s.Size, Quota: s.Quota, Tolerates: s.Tolerates, Durable: s.Durable,
		Rev: rev, Oldest: v.history.oldestRev(), Waits: v.history.Waits(), Streams: len(v.streams),
		Uptime: time.Since(v.rates.since).Seconds(), Rates: v.rates.series(),
	}
	for _, m := range s.Members {
		view.Members = append(view.Members, memberViewOf(m, rev))
	}
	slices.SortFunc(view.Members, func(a, b memberView) int {
		return cmp.Or(boolCompare(a.Slot == "", b.Slot == ""), cmp.Compare(a.Slot, b.Slot), cmp.Compare(a.ID, b.ID))
	})
	for _, g := range s.Gone {
		view.Former = append(view.Former, memberView{ID: g.ID, Addr: g.Addr, Role: roleGone, Slot: g.Slot, Lag: -1, Silence: g.For})
	}
	for _, words := range s.Advice {
		repeats := func(p clusterstatus.Problem) bool { return strings.HasPrefix(words, p.Text) }
		if !slices.ContainsFunc(s.Problems, repeats) {
			view.Advice = append(view.Advice, sentence(words))
		}
	}
	if v.config.Server != nil {
		view.Conns = new(v.config.Server.Traffic().Conns)
	}
	v.sendJSON(w, r, http.StatusOK, view)
}

// boolCompare orders false before true.
func boolCompare(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}
