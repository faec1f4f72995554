package web

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"sort"
	"strconv"
	"strings"

	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/store"
)

// Limits of one answer.
const (
	// MaxRows limits the rows of a directory in one answer.
	MaxRows = 200

	// MaxOpen limits the rows of the directories that a new page shows open.
	MaxOpen = 60

	// MaxFound limits the files of a search result.
	MaxFound = 1000

	// MaxWaiting limits the sessions that the page of a lock lists.
	MaxWaiting = 100

	// MaxVersions limits the versions in the history of a file.
	MaxVersions = 200

	// MaxLookBack limits the revs that are searched for these versions.
	MaxLookBack = 1 << 18
)

// A row is a directory entry. Its JSON names are short because there are many rows.
type row struct {
	Name   string `json:"n"`
	Dir    bool   `json:"d,omitempty"`
	Count  int    `json:"k,omitempty"` // of a directory: number of entries
	Rev    int64  `json:"r,omitempty"` // of a file: its rev
	Size   int    `json:"s,omitempty"` // of a file: length of the body
	Bound  string `json:"b,omitempty"` // of a file: the session to which it is bound
	Masked bool   `json:"m,omitempty"` // of a file: the value looks like a secret, so there is no preview
	Line   int    `json:"l,omitempty"` // of a hit in a value of several lines: the line that the preview shows
	preview

	Changed int64  `json:"w,omitempty"` // of a file: when it was set, in milliseconds since 1970
	Author  string `json:"u,omitempty"` // of a file: who has set it, if that is in memory
}

// rowAt returns the row of the file or directory at p, nil if there is none.
func rowAt(snap *store.Snapshot, p, name string) *row {
	rev, n := snap.Stat(p)
	switch rev {
	case store.Missing:
		return nil
	case store.Dir:
		return &row{Name: name, Dir: true, Count: n}
	}
	f, err := snap.File(p)
	if err != nil {
		return nil
	}
	r := fileRow(p, name, rev, f.Body)
	if r.Bound = holderOf(f); f.Changed != 0 {
		r.Changed = f.When().UnixMilli()
	}
	return r
}

// A listing has a range of a directory's entries, in order.
type listing struct {
	Rev   int64  `json:"rev"` // the version that is listed
	Dir   string `json:"dir"`
	Count int    `json:"count"` // number of all entries; 0 if dir is not a directory
	First int    `json:"first"` // offset of the first row
	Rows  []*row `json:"rows"`
}

func listAt(snap *store.Snapshot, dir string, first int) *listing {
	l := &listing{Rev: snap.Rev(), Dir: dir, First: first, Rows: []*row{}}
	if rev, n := snap.Stat(dir); rev == store.Dir {
		l.Count = n
	}
	for i := first; i < min(l.Count, first+MaxRows); i++ {
		name, err := snap.Entry(dir, i)
		if err != nil {
			break // cannot happen: Stat has counted the entries
		}
		l.Rows = append(l.Rows, rowAt(snap, join(dir, name), name))
	}
	return l
}

// initialListings returns the listings that a new page shows open: dir, and the
// directories below it, level by level, as long as all rows together are at most MaxOpen.
// /ctl, the directory of the servers, stays closed. So does the metadata of etcd keys.
func initialListings(snap *store.Snapshot, dir string) []*listing {
	lists := []*listing{listForPage(snap, dir)}
	room := MaxOpen - len(lists[0].Rows)
	for i := 0; i < len(lists); i++ {
		for _, r := range lists[i].Rows {
			p := join(lists[i].Dir, r.Name)
			if r.Dir && r.Count <= room && p != "/ctl" && p+"/" != etcdfile.AboutDir {
				room -= r.Count
				lists = append(lists, listForPage(snap, p))
			}
		}
	}
	return lists
}

func join(dir, name string) string {
	if dir == "/" {
		return "/" + name
	}
	if isKeyDir(dir) {
		return strings.TrimSuffix(dir, "*") + name
	}
	return dir + "/" + name
}

// list answers with rows of a directory. The parameter first is the offset of the first row; instead, near may be a name, which gets
// rows around it. If the request is from a page that follows the tree (live) and its rev has left history, it gets the newest version.
// The rows have no sessions unless the request asks for them (sessions), and no times and authors unless it asks for these
// (time). With keys, etcd keys form a tree.
func (v *View) list(w http.ResponseWriter, r *http.Request) {
	if q := r.URL.Query(); q.Has("live") {
		if _, err := v.snapshotInMemory(q.Get("rev"), q.Get("dir")); err != nil {
			q.Del("rev")
			r.URL.RawQuery = q.Encode()
		}
	}
	snap, dir, ok := v.snapshotAndPath(w, r, "dir")
	if !ok {
		return
	}
	first, err := strconv.ParseUint(cmp.Or(r.URL.Query().Get("first"), "0"), 10, 31)
	if err != nil {
		http.Error(w, "first must be a number that is not negative", http.StatusBadRequest)
		return
	}
	var l *listing
	switch near := r.URL.Query().Get("near"); {
	case isKeyDir(dir), dir == keysRoot && r.URL.Query().Has("keys"):
		l = listKeys(snap, dir, int(first), near)
	case near != "":
		l = listAt(snap, dir, max(0, rankOf(snap, dir, near)-MaxRows/2))
	default:
		l = listAt(snap, dir, int(first))
	}
	if !r.URL.Query().Has("sessions") {
		for _, row := range l.Rows {
			row.Bound = ""
		}
	}
	if r.URL.Query().Has("time") {
		v.history.signAll(l)
	} else {
		for _, row := range l.Rows {
			row.Changed = 0
		}
	}
	v.sendJSON(w, r, http.StatusOK, l)
}

// rankOf returns how many entries of a directory are before a name.
func rankOf(snap *store.Snapshot, dir, name string) int {
	_, count := snap.Stat(dir)
	return sort.Search(count, func(i int) bool {
		entry, err := snap.Entry(dir, i)
		return err != nil || entry >= name
	})
}

// snapshotAndPath returns the version and the path that a request asks for. If one is
// invalid, it answers the request and returns false.
func (v *View) snapshotAndPath(w http.ResponseWriter, r *http.Request, field string) (*store.Snapshot, string, bool) {
	args := r.URL.Query() // FormValue would read a body
	p := args.Get(field)
	if err := store.CheckPath(p); err != nil && !(field == "dir" && isKeyDir(p)) {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return nil, "", false
	}
	if !v.mayLook(w, p) {
		return nil, "", false
	}
	snap, err := v.snapshotAt(r.Context(), args.Get("rev"), p)
	if err != nil {
		http.Error(w, err.Error(), http.StatusGone)
		return nil, "", false
	}
	return snap, p, true
}

// errRevUnavailable reports a rev that cannot be shown.
var errRevUnavailable = errors.New("that rev is not, or no longer, in history")

// snapshotAt returns the version of a rev for reading p, the newest one for an empty rev. It reaches back as far as the
// journal does.
func (v *View) snapshotAt(ctx context.Context, rev, p string) (*store.Snapshot, error) {
	snap, err := v.snapshotInMemory(rev, p)
	if n, noNumber := strconv.ParseInt(rev, 10, 64); err != nil && noNumber == nil {
		return v.treeAt(ctx, n, p)
	}
	return snap, err
}

// snapshotInMemory is snapshotAt without the journal.
func (v *View) snapshotInMemory(rev, p string) (*store.Snapshot, error) {
	if rev == "" {
		return v.history.Snapshot(), nil
	}
	n, err := strconv.ParseInt(rev, 10, 64)
	if err != nil {
		return nil, errRevUnavailable
	}
	if newest := v.history.Snapshot(); n == newest.Rev() {
		return newest, nil // also if the store keeps no history
	}
	snap, err := v.history.filesAt(n, p)
	if err != nil {
		return nil, errRevUnavailable
	}
	return snap, nil
}
