package access

import (
	"slices"
	"strings"
	"weak"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// public is what every user may read in /ctl: what clients need to find members, and to explain a wait for a lock. The
// rest names paths or users.
var public = []string{
	"/ctl/cal", "/ctl/leaving", "/ctl/name", "/ctl/node", "/ctl/ns",
	ctl.DisksPath, ctl.OriginPath, ctl.TTLLimitPath, store.KeeperPath, store.SuspendedPath,
}

var sessionFiles = store.MustParseGlob(store.SessionDir + "*")

// SeesAll reports whether the caller may read path and all that is below it. The exception is a directory with the name
// of a key: see SeesAllAt.
func (r *Rights) SeesAll(path string) bool {
	switch {
	case r.level == Admin:
		return true
	case r.level == Reader:
		return !ctl.IsOfAccess(path) && !isWithin(ctl.AccessDir, path)
	case r.user == nil || path == "/":
		return false
	case store.IsInCtl(path):
		return slices.ContainsFunc(public, func(root string) bool { return isWithin(path, root) })
	}
	return r.user.reads.has(path)
}

// SeesAllAt is SeesAll for a path that may be a directory of s. The right to a key includes no directory of the same name.
func (r *Rights) SeesAllAt(s *store.Snapshot, path string) bool {
	return r.SeesAll(path) && !r.isHiddenDir(s, path)
}

// isHiddenDir reports whether s has a directory in the place of a key, and the caller may not read all of the directory.
func (r *Rights) isHiddenDir(s *store.Snapshot, path string) bool {
	if r.level > None || !isInKeyDir(path) {
		return false
	}
	rev, _ := s.Stat(path)
	return rev == store.Dir && !r.seesDir(path)
}

// seesDir reports whether the caller may read all that a directory can have. No rule names the empty entry, so only the
// right to a whole directory includes that entry.
func (r *Rights) seesDir(path string) bool { return r.SeesAll(path) && r.SeesAll(path+"/") }

// SeesAllOf reports whether the caller may read every file that can match g.
func (r *Rights) SeesAllOf(g *store.Glob) bool {
	prefix := g.Prefix()
	switch {
	case prefix == g.String():
		return r.SeesAll(prefix)
	case r.level == Reader:
		return !mayBeWithin(prefix, ctl.AccessDir)
	}
	return r.seesDir(prefix[:max(1, strings.LastIndexByte(prefix, '/'))])
}

// mayBeWithin reports whether a path that begins with prefix can be root or below it.
func mayBeWithin(prefix, root string) bool {
	return strings.HasPrefix(root, prefix) || isWithin(prefix, root)
}

// MayLook reports whether the caller may ask for a path: it may read that, or perhaps something below it. The answer
// depends only on the rules.
func (r *Rights) MayLook(path string) bool {
	return r.SeesAll(path) || r.mayLook(strings.TrimSuffix(path, "/")+"/")
}

// MayLookFor is MayLook for a glob.
func (r *Rights) MayLookFor(g *store.Glob) bool {
	if g.Prefix() == g.String() {
		return r.MayLook(g.String())
	}
	return r.mayLook(g.Prefix())
}

// mayLook reports whether the caller may be allowed to read a path that begins with prefix.
func (r *Rights) mayLook(prefix string) bool {
	if r.level > None || r.user == nil {
		return r.level > None
	}
	overlaps := func(root string) bool { return mayBeWithin(prefix, root) }
	if store.IsInCtl(strings.TrimSuffix(prefix, "/")) || strings.HasPrefix("/ctl", prefix) {
		return slices.ContainsFunc(public, overlaps) || overlaps(strings.TrimSuffix(store.SessionDir, "/"))
	}
	return slices.ContainsFunc(r.user.reads.roots, overlaps) || r.user.reads.keys.mayHaveFiles(prefix)
}

// Sees reports whether the caller may see an event. Of its sessions, a user sees the files but not their deletion, which
// does not say whose they were.
func (r *Rights) Sees(e *store.Event) bool {
	return r.SeesAll(e.Path) || strings.HasPrefix(e.Path, store.SessionDir) && r.OwnsSession(e.Body)
}

// Filter returns the events that the caller may see. It does not modify its argument, and returns it if nothing is hidden.
func (r *Rights) Filter(events []store.Event) []store.Event {
	first := 0
	for first < len(events) && r.Sees(&events[first]) {
		first++
	}
	if first == len(events) {
		return events
	}
	seen := slices.Clone(events[:first])
	for i := first; i < len(events); i++ {
		switch e := &events[i]; {
		case r.Sees(e):
			seen = append(seen, *e)
		case !e.More && len(seen) > 0:
			seen[len(seen)-1].More = false // its transaction ends here
		}
	}
	return seen
}

// A cachedView is the last view that was made for a user. A listing asks for it again for each entry. It is held weakly,
// because it keeps a version in memory.
type cachedView struct {
	of   store.Snapshot
	view *store.Snapshot
}

// View returns the part of a version that the caller may read. Directories have only the entries that lead there.
func (r *Rights) View(s *store.Snapshot) *store.Snapshot {
	switch {
	case r.level == Admin:
		return s
	case r.level == Reader:
		return s.Without(ctl.AccessDir)
	case r.user == nil:
		return s.Only(nil)
	}
	if last := r.user.lastView.Load(); last != nil {
		if c := last.Value(); c != nil && c.of == *s {
			return c.view
		}
	}
	c := &cachedView{of: *s, view: s.OnlyKeys(r.readable(s), r.seesDir)}
	r.user.lastView.Store(new(weak.Make(c)))
	return c.view
}

// readable returns the files and directories of s that the user may read.
func (r *Rights) readable(s *store.Snapshot) []string {
	paths := slices.Clone(public)
	for e := range s.All(sessionFiles) {
		if r.OwnsSession(e.Body) {
			paths = append(paths, e.Path)
		}
	}
	if !slices.Contains(r.user.reads.roots, "/") {
		paths = slices.Concat(paths, r.user.reads.roots, r.user.reads.keyFiles)
		paths = slices.DeleteFunc(paths, func(path string) bool { return r.isHiddenDir(s, path) })
		return r.user.reads.appendOtherKeys(paths, s)
	}
	for i := 0; ; i++ {
		name, err := s.Entry("/", i)
		if err != nil {
			return paths
		}
		if !store.IsInCtl("/" + name) {
			paths = append(paths, "/"+name)
		}
	}
}
