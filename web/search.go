package web

import (
	"cmp"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/internal/secrets"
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
// the files in /ctl come after all others, so they cannot crowd those out. The parameter paths is a glob whose files come before
// those of a text. A text in values may be anything, so paths is ignored if it is no glob.
func (v *View) find(w http.ResponseWriter, r *http.Request) {
	args := r.URL.Query()
	text := args.Get("text")
	glob := args.Get("glob")
	if text != "" {
		glob = cmp.Or(glob, "/**")
	}
	g, err := globOf(glob, args.Has("keys"))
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
	files := v.filesToSearch(snap, g, args, text == "")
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
	paths, _ := globOf(args.Get("paths"), args.Has("keys"))
	v.sendFound(w, r, searchResult{Rev: snap.Rev(), Text: text}, foldingCopies*largest, func(add func(*row) bool) {
		isListed := map[string]bool{} // has at most MaxFound paths
		if paths != nil {
			for e := range v.filesToSearch(snap, paths, args, true) {
				if !add(rowOf(e)) {
					return
				}
				isListed[e.Path] = true
			}
		}
		wordsOf(text).find(snap, files, args.Has("values"), func(r *row) bool { return isListed[r.Name] || add(r) })
	})
}

func globOf(pattern string, mayBeKey bool) (*store.Glob, error) {
	g, err := store.ParseGlob(pattern)
	if err != nil && mayBeKey {
		return store.ParseGlob(escapedForGlob(pattern))
	}
	return g, err
}

// filesToSearch returns the files that match g, by the parameters keys and ctllast. With asKeys, g may also match the names of keys.
func (v *View) filesToSearch(snap *store.Snapshot, g *store.Glob, args url.Values, asKeys bool) iter.Seq[store.Event] {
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
		if args.Has("keys") && asKeys {
			keysMatching(snap, g)(yield)
		}
	}
	if args.Has("ctllast") {
		return withCtlLast(files, snap, g)
	}
	return files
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
		if inMatch {
			missing = w
		}
		var found *row
		switch {
		case len(missing) == 0 && !inMatch:
			found = rowOf(e)
		case values && len(missing) > 0 && isText(e.Body) && len(missing.without(string(e.Body))) == 0:
			found = rowOfHit(e, slices.MaxFunc(missing, func(a, b string) int { return len(a) - len(b) }))
		}
		if found != nil && !add(found) {
			return
		}
	}
}

// hitContext is how many characters of a long line come before a hit.
const hitContext = 20

// rowOfHit returns a row whose preview is the first line that has a word, without its secrets.
func rowOfHit(e store.Event, word string) *row {
	r := rowOf(e)
	if r.Masked {
		return r
	}
	body, end, number := string(e.Body), 0, 0
	for line := range strings.Lines(body) {
		number++
		if strings.Contains(folded(line), word) {
			end += len(strings.TrimSuffix(line, "\n"))
			break
		}
		end += len(line)
	}
	if strings.Contains(strings.TrimSpace(body), "\n") {
		r.Line = number
	}
	known := body[:min(len(body), end+lookAhead)]
	redacted, _ := secrets.Redact(known, end, len(known) < len(body))
	line := redacted[strings.LastIndexByte(redacted, '\n')+1:]
	if before, _, isShown := strings.Cut(folded(line), word); isShown { // folding keeps the number of characters, not of bytes
		if skipped := utf8.RuneCountInString(before) - hitContext; skipped > hitContext {
			for range skipped {
				_, size := utf8.DecodeRuneInString(line)
				line = line[size:]
			}
			line = "…" + line
		}
	}
	r.preview = preview{Text: string(trimPartialRune([]byte(line[:min(len(line), MaxPreview)]))), Cut: len(line) > MaxPreview}
	return r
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
