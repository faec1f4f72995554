package web

import (
	"cmp"
	"iter"
	"net/http"
	"strings"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/store"
)

// A searchResult lists the files that match a glob, or the files and directories that match a text.
type searchResult struct {
	Rev   int64  `json:"rev"`
	Glob  string `json:"glob,omitempty"`
	Text  string `json:"text,omitempty"`
	More  bool   `json:"more"` // there are more than MaxFound
	Files []*row `json:"files"`

	rows, memory int  // what was found, and the bytes for encoding it
	measures     bool // if the result needs a reservation, it is only measured
}

// add adds a row, and returns false if there is no room.
func (s *searchResult) add(r *row) bool {
	s.More = s.rows == MaxFound
	if s.More {
		return false
	}
	s.rows++
	s.memory += jsonCopies * jsonSize(r)
	if s.isOnlyMeasured() {
		s.Files = nil
	} else {
		s.Files = append(s.Files, r)
	}
	return true
}

func (s *searchResult) isOnlyMeasured() bool { return s.measures && s.memory >= minReservation }

// find answers with the files that match a glob, or with what matches a text (see [words]), also in values if the parameter values is
// given. The name in a row is the whole path. With keys, a glob also matches etcd keys, and their metadata is left out. With ctllast,
// the files in /ctl come after all others, so they cannot crowd those out.
func (v *View) find(w http.ResponseWriter, r *http.Request) {
	args := r.URL.Query()
	text := args.Get("text")
	glob := args.Get("glob")
	if text != "" {
		glob = cmp.Or(glob, "/**")
	}
	g, err := store.ParseGlob(glob)
	if err != nil && args.Has("keys") {
		g, err = store.ParseGlob(escapedForGlob(glob))
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	if !v.rights.MayLookFor(g) && !args.Has("keys") { // with keys, the glob may match one that looks different as a file
		http.Error(w, denial(v.caller, access.ToRead), http.StatusForbidden)
		return
	}
	below := g.String()
	if text != "" {
		below = "/" // /ctl is left out if it is not there any more
	}
	snap, err := v.snapshotAt(r.Context(), args.Get("rev"), below)
	if err != nil {
		http.Error(w, err.Error(), http.StatusGone)
		return
	}
	inHistory := snap.Rev() >= v.history.oldestRev()
	files := func(yield func(store.Event) bool) {
		for e := range snap.All(g) {
			if args.Has("keys") && isHiddenIn(parent(g.Prefix()), e.Path) {
				continue
			}
			if (inHistory || !store.IsInCtl(e.Path)) && !yield(e) { // /ctl is not as it was at this rev
				return
			}
		}
		if args.Has("keys") && text == "" {
			keysMatching(snap, g)(yield)
		}
	}
	if args.Has("ctllast") {
		files = withCtlLast(files, snap, g)
	}
	if text == "" {
		v.sendFound(w, r, searchResult{Rev: snap.Rev(), Glob: glob}, 0, func(add func(*row) bool) {
			files(func(e store.Event) bool { return add(rowOf(e)) })
		})
		return
	}
	largest := 0
	if args.Has("values") {
		for e := range files {
			largest = max(largest, len(e.Body))
		}
	}
	v.sendFound(w, r, searchResult{Rev: snap.Rev(), Text: text}, foldingCopies*largest, func(add func(*row) bool) {
		wordsOf(text).find(snap, files, args.Has("values"), add)
	})
}

var ctlFiles = store.MustParseGlob("/ctl/**")

// withCtlLast reorders the files of snap that match g. It walks /ctl a second time, and so holds no files.
func withCtlLast(files iter.Seq[store.Event], snap *store.Snapshot, g *store.Glob) iter.Seq[store.Event] {
	return func(yield func(store.Event) bool) {
		hasCtl := false
		for e := range files {
			if store.IsInCtl(e.Path) {
				hasCtl = true
			} else if !yield(e) {
				return
			}
		}
		if !hasCtl {
			return
		}
		for e := range snap.All(ctlFiles) {
			if g.Match(e.Path) && !yield(e) {
				return
			}
		}
	}
}

// sendFound completes a result by a search that itself takes searchMemory. A large result is first measured, and the
// search is repeated once there is room. So a request that waits holds no rows.
func (v *View) sendFound(w http.ResponseWriter, r *http.Request, result searchResult, searchMemory int, search func(add func(*row) bool)) {
	result.Files = []*row{}
	first := result
	first.measures = true
	if !v.withMemory(w, r, searchMemory, func(*memory.Pass) { search(first.add) }) {
		return
	}
	if !first.isOnlyMeasured() {
		sendReserved(w, r, http.StatusOK, first, nil)
		return
	}
	v.withMemory(w, r, searchMemory+first.memory, func(pass *memory.Pass) {
		whole := result
		search(whole.add)
		sendReserved(w, r, http.StatusOK, whole, pass)
	})
}

func rowOf(e store.Event) *row {
	return fileRow(e.Path, e.Path, e.Rev, e.Body)
}

// words match texts that contain each of them, in any order. Case does not matter, and - and _ are the same.
type words []string

func wordsOf(text string) words { return strings.Fields(folded(text)) }

// foldingCopies is how often a value is in memory while it is searched.
const foldingCopies = 6

func folded(text string) string { return strings.ReplaceAll(strings.ToLower(text), "_", "-") }

// without returns the words that a text does not contain.
func (w words) without(text string) (missing words) {
	text = folded(text)
	for _, word := range w {
		if !strings.Contains(text, word) {
			missing = append(missing, word)
		}
	}
	return missing
}

// find calls add with each file and directory whose path matches, until that returns false. It leaves out what is in a directory that
// matches already. With values, the words of a file may also be in its value.
func (w words) find(snap *store.Snapshot, files func(func(store.Event) bool), values bool, add func(*row) bool) {
	last, inMatch := "/", false // the directory of the last file, and whether it matches
	for e := range files {
		if dir := parent(e.Path); dir != last {
			found := w.newDir(dir, last)
			if found != "" && !add(rowAt(snap, found, found)) {
				return
			}
			last, inMatch = dir, len(w.without(dir)) == 0
		}
		missing := w.without(e.Path)
		if key, ok := etcdfile.KeyAt(e.Path); ok {
			missing = missing.without(key)
		}
		matches := len(missing) == 0 && !inMatch
		if values && !matches && isText(e.Body) {
			matches = len(missing) > 0 && len(missing.without(string(e.Body))) == 0 || inMatch && len(w.without(string(e.Body))) == 0
		}
		if matches && !add(rowOf(e)) {
			return
		}
	}
}

// newDir returns the first directory on the way to dir that matches, unless the way to last has it, too.
func (w words) newDir(dir, last string) string {
	for end := 1; end <= len(dir); end++ {
		if end < len(dir) && dir[end] != '/' {
			continue
		}
		if p := dir[:end]; len(w.without(p)) == 0 {
			if last == p || strings.HasPrefix(last, p+"/") {
				return ""
			}
			return p
		}
	}
	return ""
}
