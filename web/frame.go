package web

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/ha/doozerd/store"
)

// Limits of a frame.
const (
	// MaxFrameFiles limits the changed files for which a frame has rows. A frame with more
	// changes lists directories instead.
	MaxFrameFiles = 400

	// maxOwnFrameFiles is MaxFrameFiles for a page that is behind the others. Its line may be slow, and the page shows only some of
	// the files.
	maxOwnFrameFiles = 50

	// MaxFrameDirs limits these directories. With more, the page reloads everything.
	MaxFrameDirs = 200

	// maxFramePaths limits the bytes of the changed paths and all their directories, each of which can become a row.
	maxFramePaths = 256 << 10
)

// A frame updates a page from the version From to the version To. It describes the
// difference between the two, not each change in between. Its form depends on how much
// has changed:
//
//   - Rows: each directory entry that differs;
//   - Dirs: the directories with entries that differ; the page reloads those that it shows;
//   - All: the page reloads all that it shows.
type frame struct {
	From int64      `json:"from"`
	To   int64      `json:"to"`
	Rows []frameRow `json:"rows,omitempty"`
	Dirs []frameDir `json:"dirs,omitempty"`
	All  bool       `json:"all,omitempty"`
	At   int64      `json:"at"` // see streamClock

	data []byte // encoded
}

// A frameRow is a directory entry that differs.
type frameRow struct {
	Dir  string `json:"d"`
	Name string `json:"n"`
	Was  bool   `json:"was,omitempty"` // whether the entry existed at From
	Now  *row   `json:"now,omitempty"` // the entry at To, nil if it does not exist
}

// A frameDir is a directory with entries that differ.
type frameDir struct {
	Path  string `json:"d"`
	Count int    `json:"k,omitempty"` // number of entries; 0 if it does not exist
}

// newFrame returns the frame between two versions. paths has every file that differs, or maxChangedFiles of them. The frame has rows for
// up to maxFiles of them. See history.signed.
func newFrame(from, to *store.Snapshot, paths map[string]bool, maxFiles int) *frame {
	if len(paths) >= maxChangedFiles {
		return allFrame(from.Rev(), to.Rev())
	}
	f := &frame{From: from.Rev(), To: to.Rev()}
	if len(paths) <= maxFiles && sizeWithDirs(paths) <= maxFramePaths {
		f.fillRows(from, to, paths)
	} else {
		f.fillDirs(from, to, paths)
	}
	return f
}

func sizeWithDirs(paths map[string]bool) (size int) {
	for p := range paths {
		for ; p != "/"; p = parent(p) {
			size += len(p)
		}
	}
	return size
}

// allFrame returns the frame between two revs whose difference is unknown.
func allFrame(from, to int64) *frame {
	return (&frame{From: from, To: to, All: true}).encoded()
}

func (f *frame) encoded() *frame {
	f.At = streamClock()
	f.data, _ = json.Marshal(f) // cannot fail for plain values
	return f
}

func (f *frame) fillRows(from, to *store.Snapshot, paths map[string]bool) {
	done := make(map[string]bool)
	for p := range paths {
		visitChanged(from, to, p, done, func(p string) {
			rev, _ := from.Stat(p)
			f.Rows = append(f.Rows, frameRow{
				Dir: parent(p), Name: base(p),
				Was: rev != store.Missing, Now: rowAt(to, p, base(p)),
			})
		})
	}
}

func (f *frame) fillDirs(from, to *store.Snapshot, paths map[string]bool) {
	done, dirs := make(map[string]bool), make(map[string]bool)
	for p := range paths {
		visitChanged(from, to, p, done, func(p string) { dirs[parent(p)] = true })
		if len(dirs) > MaxFrameDirs {
			f.All = true
			return
		}
	}
	for d := range dirs {
		count := 0
		if rev, n := to.Stat(d); rev == store.Dir {
			count = n
		}
		f.Dirs = append(f.Dirs, frameDir{d, count})
	}
}

// visitChanged calls visit with p, and with each directory above it whose number of
// entries differs, or that exists in one version only. It skips paths that are done.
func visitChanged(from, to *store.Snapshot, p string, done map[string]bool, visit func(string)) {
	for ; p != "/" && !done[p]; p = parent(p) {
		rev1, n1 := from.Stat(p)
		rev2, n2 := to.Stat(p)
		if rev1 == rev2 && n1 == n2 {
			return
		}
		done[p] = true
		visit(p)
	}
}

// emptyTree is the version at rev 0, which no history contains.
var emptyTree = store.New(1).Snapshot()

// frameBetween returns the frame from a rev to a later version.
func (h history) frameBetween(rev int64, to *store.Snapshot) *frame {
	from := emptyTree
	if rev > 0 {
		var err error
		if from, err = h.At(rev); err != nil {
			return allFrame(rev, to.Rev())
		}
	}
	paths := make(map[string]bool)
	for next := rev + 1; next <= to.Rev(); {
		events, after, err := h.Events(allFiles, next, to.Rev(), eventsAtOnce)
		if err != nil {
			return allFrame(rev, to.Rev())
		}
		for _, e := range events {
			paths[e.Path] = true
		}
		next = after
	}
	return h.signed(newFrame(from, to, paths, maxOwnFrameFiles))
}

// parent returns the directory of a path. Names may be . and .. here, so package path,
// which would resolve them, is of no use.
func parent(p string) string { return cmp.Or(p[:strings.LastIndexByte(p, '/')], "/") }

// base returns the last name of a path.
func base(p string) string { return p[strings.LastIndexByte(p, '/')+1:] }
