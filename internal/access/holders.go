package access

import (
	"iter"
	"strings"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/store"
)

// Who may read a lock learns which user holds it, as it learns the authors of changes. The other files of that user's
// session, its address and its owner stay hidden.

var leaseGlob = store.MustParseGlob(keyspace.LeaseDir + "*")

// BoundFiles yields the visible files of all sessions and leases in the newest version. Of a lease, it looks at as many
// as a session can have.
func (t Tree) BoundFiles() iter.Seq[store.Event] {
	return func(yield func(store.Event) bool) {
		rights, tree := t.rights(), t.store.Snapshot()
		yieldAll := func(paths []string, _ bool) bool {
			for _, path := range paths {
				if f, err := tree.File(path); err == nil && rights.SeesAll(path) && !yield(f) {
					return false
				}
			}
			return true
		}
		for lease := range tree.All(leaseGlob) {
			if !yieldAll(leaseFiles(tree, keyspace.LeaseAt(lease.Path))) {
				return
			}
		}
		for session := range tree.All(sessionFiles) {
			if !yieldAll(tree.SessionFiles(strings.TrimPrefix(session.Path, store.SessionDir))) {
				return
			}
		}
	}
}

// UserOfSession returns the user of a session or lease in the newest version, or "". id must be that of a visible file.
func (t Tree) UserOfSession(id string) string {
	tree := t.store.Snapshot()
	if body, rev, _ := tree.Get(store.SessionDir + id); rev > store.Missing {
		return ctl.ParseSession(body).User
	}
	body, _, _ := tree.Get(keyspace.LeaseDir + id)
	l, _ := keyspace.ParseLease(keyspace.LeaseDir+id, body)
	return l.User
}

// NamesOwner reports whether a visible file has the owner of its session as its body, as a lock does.
func (t Tree) NamesOwner(f store.Event) bool {
	session, _, _ := t.store.Snapshot().Get(store.SessionDir + f.Session)
	return len(f.Body) > 0 && string(f.Body) == ctl.ParseSession(session).Owner
}
