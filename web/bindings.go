package web

import (
	"cmp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/store"
)

// bindings are what sessions have to do with a file.
type bindings struct {
	Session *clientSession   `json:"session,omitempty"` // the file is bound to it, or describes it
	Line    []*clientSession `json:"line,omitempty"`    // those who wait for this lock, the next one first
	Waiting int              `json:"waiting,omitempty"` // how many they are; Line has at most MaxWaiting

	EndsWithin int64 `json:"endsWithinMs,omitempty"` // see endsWithin
}

// A clientSession is a session of a client, as the page of a file shows it. A [session] is one of a browser.
type clientSession struct {
	ID      string    `json:"id"`
	Lease   bool      `json:"lease,omitempty"`   // its file is in keyspace.LeaseDir
	Foreign bool      `json:"foreign,omitempty"` // the reader may not read that file, and learns only the user
	User    string    `json:"user,omitempty"`
	Owner   string    `json:"owner,omitempty"`
	Addr    string    `json:"addr,omitempty"`
	Since   time.Time `json:"since,omitzero"`
	Marked  bool      `json:"marked,omitempty"` // it is not renewed any more
	Files   []string  `json:"files,omitempty"`  // that are bound to it
}

// bindingsOf is bindingsAt, with the users of sessions that the reader does not own.
func (v *View) bindingsOf(snap *store.Snapshot, p string) bindings {
	b := bindingsAt(snap, p)
	if id := holderAt(snap, p); b.Session == nil && id != "" {
		b.Session = clientSessionAt(snap, id)
	}
	v.nameUsers(b.Session)
	v.nameUsers(b.Line...)
	return b
}

// nameUsers adds their users to the foreign sessions of visible files. A session may be nil.
func (v *View) nameUsers(sessions ...*clientSession) {
	for _, s := range sessions {
		if s != nil && s.Foreign {
			s.User = printable(v.history.UserOfSession(s.ID))
		}
	}
}

func bindingsAt(snap *store.Snapshot, p string) (b bindings) {
	id := holderAt(snap, p)
	if name, ok := strings.CutPrefix(p, store.SessionDir); ok {
		id = name
	} else if keyspace.LeaseAt(p) != 0 {
		id = base(p)
	}
	if files, ok := snap.SessionFiles(id); ok {
		b.Session = clientSessionAt(snap, id)
		b.Session.Files = files
	} else if l, ok := leaseAt(snap, id); ok {
		b.Session = clientSessionAt(snap, id)
		b.Session.Files = leaseFiles(snap, l.ID)
	}
	b.EndsWithin = endsWithin(snap, p).Milliseconds()
	line := lineAt(snap, p)
	b.Waiting = len(line)
	for _, e := range line[:min(len(line), MaxWaiting)] {
		b.Line = append(b.Line, clientSessionAt(snap, e.Session))
	}
	return b
}

// lineAt returns the files of those who wait for the lock at p, the next one first.
func lineAt(snap *store.Snapshot, p string) (line []store.Event) {
	g, err := store.ParseGlob(p + ctl.QueueSuffix + "/*")
	if err != nil {
		return nil // the path is so long that it can have no line
	}
	for e := range snap.All(g) {
		if e.Session != "" && e.Session == base(e.Path) {
			line = append(line, e)
		}
	}
	slices.SortFunc(line, func(a, b store.Event) int { return cmp.Compare(a.Rev, b.Rev) })
	return line
}

func clientSessionAt(snap *store.Snapshot, id string) *clientSession {
	if l, ok := leaseAt(snap, id); ok {
		return &clientSession{ID: id, Lease: true, User: printable(l.User), Owner: "etcd client", Addr: printable(l.Addr), Marked: l.Marked}
	}
	body, rev, _ := snap.Get(store.SessionDir + id) // there is one, because a file is bound to it
	if rev == store.Missing {
		return &clientSession{ID: id, Foreign: true}
	}
	s := ctl.ParseSession(body)
	return &clientSession{ID: id, User: printable(s.User), Owner: printable(s.Owner), Addr: printable(s.Addr), Since: s.Since, Marked: s.Marked}
}

// printable returns the beginning of a text with � instead of characters that could reorder or hide parts of the page.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if isUnprintable(r) {
			return utf8.RuneError
		}
		return r
	}, text[:min(len(text), ctl.MaxSessionText)])
}
