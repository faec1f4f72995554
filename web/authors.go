package web

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/ha/doozerd/store"
)

// The tree shows who has changed each file. A file does not record that. So a row has its author if the change is still
// in memory, and the page asks for the others, which the journal has.

const (
	// maxAuthorsAsked limits the files in one request for authors.
	maxAuthorsAsked = 100

	// authorsTime is how long such a request reads the journal. The page asks again for the files that are left.
	authorsTime = 500 * time.Millisecond
)

// nameOf returns what a page calls an author: its user, or else its host.
func nameOf(a *store.Author) string {
	user, addr := a.Texts()
	return printable(cmp.Or(user, hostname(addr)))
}

// authorAt returns who has made the change of a rev outside /ctl. It returns false if that is not in memory.
func (h history) authorAt(rev int64) (*store.Author, bool) {
	e := h.lastChange(rev)
	return e.Author, e.Rev == rev
}

// sign adds the author to the row of a file in dir. The row may be nil.
func (h history) sign(dir string, r *row) {
	if r == nil || r.Dir || store.IsInCtl(dir) {
		return
	}
	if author, ok := h.authorAt(r.Rev); ok {
		r.Author = nameOf(author)
	}
}

func (h history) signAll(lists ...*listing) {
	for _, l := range lists {
		for _, r := range l.Rows {
			h.sign(l.Dir, r)
		}
	}
}

// signed completes a frame.
func (h history) signed(f *frame) *frame {
	for _, r := range f.Rows {
		h.sign(r.Dir, r.Now)
	}
	return f.encoded()
}

// A fileAuthor says who has set the version of a file with this rev.
type fileAuthor struct {
	Path   string `json:"path"`
	Rev    int64  `json:"rev"`
	Author string `json:"author,omitempty"` // absent if it is unknown
}

// authors answers with the authors of the first files in the parameter path, and of at least one. A file that the client
// may not read counts as missing.
func (v *View) authors(w http.ResponseWriter, r *http.Request) {
	args := r.URL.Query()
	snap, err := v.snapshotAt(r.Context(), args.Get("rev"), "/")
	if err != nil {
		http.Error(w, err.Error(), http.StatusGone)
		return
	}
	var old []store.Event
	for _, p := range args["path"][:min(len(args["path"]), maxAuthorsAsked)] {
		file, _ := snap.File(p)
		if _, isInMemory := v.history.authorAt(file.Rev); !isInMemory {
			old = append(old, file)
		}
	}
	v.lookUpAuthors(r.Context(), old...)
	found, end := []fileAuthor{}, time.Now().Add(authorsTime)
	for _, p := range args["path"] {
		if store.CheckPath(p) != nil {
			http.Error(w, store.ErrBadPath.Error(), http.StatusBadRequest)
			return
		}
		file, _ := snap.File(p) // a directory has no author
		found = append(found, fileAuthor{p, file.Rev, v.authorOfFile(r.Context(), file)})
		if len(found) == maxAuthorsAsked || time.Now().After(end) || r.Context().Err() != nil {
			break
		}
	}
	v.sendJSON(w, r, http.StatusOK, found)
}

func (v *View) authorOfFile(ctx context.Context, file store.Event) string {
	if file.Rev <= store.Missing || store.IsInCtl(file.Path) {
		return ""
	}
	author, ok := v.history.authorAt(file.Rev)
	if !ok {
		author = v.authorOf(ctx, file)
	}
	return nameOf(author)
}
