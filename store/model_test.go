package store

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// model is a store that follows the documentation in the simplest possible way. It keeps all files of all revs and
// searches lists from end to end.
type model struct {
	history int
	newest  int64
	begun   int64                          // the rev at which an Install or a Jump made history begin; 0 if none
	lost    bool                           // the event of begun is unknown
	revs    map[int64]map[string]modelFile // by rev
	events  []Event                        // in order; the first is empty
	changed int64                          // the time of the next changes; 0 if it is unknown
}

type modelFile struct {
	rev     int64
	body    string
	session string
	changed int64
}

func newModel(history int) *model {
	return &model{history: history, revs: map[int64]map[string]modelFile{0: {}}, events: []Event{{}}}
}

// oldest returns the oldest rev that can be read.
func (m *model) oldest() int64 { return max(1, m.begun, m.newest-int64(m.history)+1) }

// isUnknown reports whether an Install or a Jump has passed over an event from rev on.
func (m *model) isUnknown(rev int64) bool {
	return max(rev, 1) < m.begun || m.lost && max(rev, 1) == m.begun
}

// missed reports whether a reader of a glob gets ErrTooLate at rev. That takes a matching event that is dropped, or unknown
// events that may match. A wait needs only the first match, and a watch the matches of its whole transaction.
func (m *model) missed(rev int64, glob string, isWatch bool) bool {
	if m.isUnknown(rev) {
		oldest := m.oldestChange()
		if strings.HasPrefix(glob, "/ctl/") {
			oldest = m.oldest()
		}
		return !hasOlderFile(m.revs[oldest], glob, rev)
	}
	for _, e := range m.matching(glob, rev) {
		if m.isDropped(e) || !isWatch || !e.More {
			return m.isDropped(e)
		}
	}
	return false
}

// hasOlderFile reports whether a glob names a file from before rev, or has its first wildcard in a name right below one.
func hasOlderFile(files map[string]modelFile, glob string, rev int64) bool {
	f, ok := files[regexp.MustCompile(`/[^/]*[*?].*`).ReplaceAllString(glob, "")]
	return ok && f.rev < rev
}

func (m *model) isDropped(e Event) bool {
	isInCtlLog := strings.HasPrefix(e.Path, "/ctl/") && e.Rev >= m.oldestInCtl()
	return e.Rev < m.oldest() && !isInCtlLog && !slices.Contains(m.keptChanges(), e.Rev)
}

// oldestInCtl returns the oldest rev from which on all events in /ctl are kept.
func (m *model) oldestInCtl() int64 {
	kept := 0
	for _, e := range slices.Backward(m.events) {
		if strings.HasPrefix(e.Path, "/ctl/") {
			if kept++; kept > m.history {
				return e.Rev + 1
			}
		}
	}
	return 1
}

// oldestChange returns the oldest rev for which the files outside /ctl can be read.
func (m *model) oldestChange() int64 { return m.keptChanges()[0] }

// keptChanges returns the last revs of transactions that change a file outside /ctl.
func (m *model) keptChanges() []int64 {
	var kept, transaction []int64
	outside := false
	for _, e := range m.events {
		if e.Rev < m.begun {
			continue
		}
		transaction = append(transaction, e.Rev)
		outside = outside || e.Rev == m.begun || !strings.HasPrefix(e.Path, "/ctl/")
		if !e.More {
			if outside {
				kept = append(kept, transaction...)
			}
			transaction, outside = nil, false
		}
	}
	return kept[max(0, len(kept)-m.history):]
}

func (m *model) apply(mut Mutation) Event { return m.happen(eventOf(mut, m.revs[m.newest])) }

// eventOf returns the event of mut, given the present files.
func eventOf(mut Mutation, files map[string]modelFile) Event {
	if err := fails(mut, files); err != nil {
		return Event{Op: Set, Path: "/ctl/err", Body: []byte(err.Error()), Err: err}
	}
	if mut.Op == Del && len(modelSessionFiles(files, mut.Path)) > 0 {
		return Event{Op: Set, Path: "/ctl/err", Body: []byte(ErrSessionInUse.Error()), Err: ErrSessionInUse}
	}
	e := Event{Op: mut.Op, Path: mut.Path, Body: mut.Body}
	if mut.Op == Set {
		e.Session = files[mut.Path].session
	}
	return e
}

// modelSessionFiles returns the files that are bound to the session at path, in directory order.
func modelSessionFiles(files map[string]modelFile, path string) (bound []string) {
	for _, e := range modelWalk(files, globRegexp("/**")) {
		if e.Session != "" && "/ctl/session/"+e.Session == path {
			bound = append(bound, e.Path)
		}
	}
	return bound
}

// transact applies a transaction. All its guards refer to the files before, and all its revs show the files after it.
func (m *model) transact(t Transaction) Event {
	before := m.revs[m.newest]
	for i, c := range t {
		if err := failsChange(c, before); err != nil {
			return m.happen(Event{Op: Set, Path: "/ctl/err", Body: []byte(err.Error()), Err: &ChangeError{i, err}})
		}
	}
	first := m.newest + 1
	for _, c := range t {
		switch c.Op {
		case Set:
			m.happen(Event{Op: Set, Path: c.Path, Body: c.Body, Session: cmp.Or(c.Session, before[c.Path].session)})
		case Del:
			m.happen(Event{Op: Del, Path: c.Path})
			for _, path := range modelSessionFiles(before, c.Path) {
				m.happen(Event{Op: Del, Path: path})
			}
		}
	}
	for rev := first; rev < m.newest; rev++ {
		m.revs[rev] = m.revs[m.newest]
		m.events[len(m.events)-1-int(m.newest-rev)].More = true
	}
	return m.events[len(m.events)-1]
}

func failsChange(c Change, files map[string]modelFile) error {
	guard := c.Guard
	if c.Exact {
		guard = Clobber
	}
	err := fails(Mutation{Path: c.Path, Guard: guard}, files)
	_, alive := files["/ctl/session/"+c.Session]
	_, suspended := files["/ctl/suspended"]
	switch {
	case err != nil:
		return err
	case c.Exact && files[c.Path].rev != c.Guard:
		return ErrRevMismatch
	case c.Session != "" && c.Session != files[c.Path].session && (!alive || suspended || isModelDir(files, "/ctl/suspended")):
		return ErrNoSession
	}
	return nil
}

// happen makes e the next event.
func (m *model) happen(e Event) Event {
	files := maps.Clone(m.revs[m.newest])
	m.newest++
	e.Rev, e.Changed = m.newest, m.changed
	happenTo(files, e)
	m.revs[m.newest] = files
	m.events = append(m.events, e)
	return e
}

func happenTo(files map[string]modelFile, e Event) {
	if e.Op == Set {
		files[e.Path] = modelFile{rev: e.Rev, body: string(e.Body), session: e.Session, changed: e.Changed}
	} else {
		delete(files, e.Path)
	}
}

// jump jumps. Each mutation in last has the same result after the jump as without one.
func (m *model) jump(last []Mutation) {
	before, rev := maps.Clone(m.revs[m.newest]), m.newest
	m.newest = (m.newest/JumpSize + 1) * JumpSize
	m.begun, m.lost = m.newest, false
	m.events = append(m.events, Event{Rev: m.newest}) // not the event of a file
	m.revs[m.newest] = map[string]modelFile{}
	for path, f := range before {
		m.revs[m.newest][path] = modelFile{rev: m.newest, body: f.body, session: f.session, changed: f.changed}
	}
	for _, mut := range last {
		e := eventOf(mut, before)
		m.happen(e)
		rev++
		e.Rev = rev
		happenTo(before, e)
	}
}

// eventAt returns the event of a rev.
func (m *model) eventAt(rev int64) Event {
	i, _ := slices.BinarySearchFunc(m.events, rev, func(e Event, rev int64) int { return cmp.Compare(e.Rev, rev) })
	return m.events[i]
}

func fails(mut Mutation, files map[string]modelFile) error {
	for _, dir := range parents(mut.Path) {
		if _, isFile := files[dir]; isFile || dir == "/ctl/err" {
			return ErrNotDir
		}
	}
	isDir := isModelDir(files, mut.Path) || mut.Path == "/ctl"
	rev := files[mut.Path].rev
	switch {
	case mut.Guard <= -3, mut.Guard == -2 && !isDir, mut.Guard >= 0 && mut.Guard < rev:
		return ErrRevMismatch
	case isDir:
		return ErrIsDir
	}
	return nil
}

// parents returns the directories above path, except the root.
func parents(path string) []string {
	var dirs []string
	for i := 1; i < len(path); i++ {
		if path[i] == '/' {
			dirs = append(dirs, path[:i])
		}
	}
	return dirs
}

func isModelDir(files map[string]modelFile, path string) bool {
	return path == "/" || len(modelEntries(files, path)) > 0
}

// modelEntries returns the names in a directory.
func modelEntries(files map[string]modelFile, dir string) []string {
	dir = strings.TrimSuffix(dir, "/") + "/"
	names := map[string]bool{}
	for path := range files {
		if below, ok := strings.CutPrefix(path, dir); ok {
			name, _, _ := strings.Cut(below, "/")
			names[name] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// modelWalk returns the files that match, in directory order.
func modelWalk(files map[string]modelFile, glob *regexp.Regexp) []Event {
	paths := slices.SortedFunc(maps.Keys(files), func(a, b string) int {
		return strings.Compare(strings.ReplaceAll(a, "/", "\x00"), strings.ReplaceAll(b, "/", "\x00"))
	})
	var events []Event
	for _, path := range paths {
		if glob.MatchString(path) {
			events = append(events, Event{Rev: files[path].rev, Op: Set, Path: path, Body: []byte(files[path].body), Session: files[path].session, Changed: files[path].changed})
		}
	}
	return events
}

// globRegexp translates a valid glob.
func globRegexp(glob string) *regexp.Regexp {
	var b strings.Builder
	for glob != "" {
		switch {
		case strings.HasPrefix(glob, "**"):
			b.WriteString(`.*`)
			glob = glob[1:]
		case glob[0] == '*':
			b.WriteString(`[^/]*`)
		case glob[0] == '?':
			b.WriteString(`[^/]`)
		default:
			b.WriteString(regexp.QuoteMeta(glob[:1]))
		}
		glob = glob[1:]
	}
	return regexp.MustCompile(`\A(?s:` + b.String() + `)\z`)
}

// find returns the first event from rev on that matches, if there is one yet.
func (m *model) find(glob *regexp.Regexp, rev int64) (Event, bool) {
	for _, e := range m.events {
		if e.Rev >= max(rev, 1) && glob.MatchString(e.Path) {
			return e, true
		}
	}
	return Event{}, false
}
