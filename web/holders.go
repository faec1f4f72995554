package web

import (
	"cmp"
	"iter"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/store"
)

// MaxHeld limits the rows on the page of locks, masters and services.
const MaxHeld = 1000

// A holding is a file that is bound to a session: a lock, a master or a registered service.
type holding struct {
	Kind    string           `json:"kind"`
	File    *row             `json:"file"` // its name is the whole path
	Holder  *clientSession   `json:"holder"`
	Since   string           `json:"since,omitempty"` // when the file was set
	Line    []*clientSession `json:"line,omitempty"`  // the first MaxWaiting of those who wait
	Waiting int              `json:"waiting"`
}

// The kinds of holdings.
const (
	kindLock    = "lock"
	kindMaster  = "master"
	kindService = "service"
)

// holdings is the data of the page.
type holdings struct {
	Rev  int64     `json:"rev"`
	All  []holding `json:"all"`
	More bool      `json:"more"` // there are more than MaxHeld; services are left out first
}

// held responds with the locks, masters and services.
func (v *View) held(w http.ResponseWriter, r *http.Request) {
	const perFile = 512 // bytes while the files are grouped and sorted
	size := 0
	for range v.history.BoundFiles() {
		size += perFile
	}
	var h holdings
	if v.withMemory(w, r, size, func(*memory.Pass) { h = v.holdings() }) {
		v.sendJSON(w, r, http.StatusOK, h)
	}
}

// locksPage responds with their page.
func (v *View) locksPage(w http.ResponseWriter, r *http.Request) {
	b := v.bootAt(v.history.Snapshot(), r)
	b.Page = "locks"
	v.sendPage(w, r, http.StatusOK, b)
}

// boundFiles yields the files of sessions and leases, each with the id of its holder as its session.
func (v *View) boundFiles(yield func(store.Event) bool) {
	for f := range v.history.BoundFiles() {
		if f.Session = holderOf(f); f.Session != "" && !yield(f) {
			return
		}
	}
}

// A queue is a bound file with the files of those who wait for it, the next one first.
type queue struct {
	file    store.Event
	waiters []store.Event
	kind    string
}

func (v *View) holdings() holdings {
	queues, snap := queuesOf(v.boundFiles), v.history.Snapshot()
	for i := range queues {
		queues[i].kind = queues[i].guessKind(v.history)
	}
	slices.SortFunc(queues, func(a, b queue) int { // lock < master < service
		return cmp.Or(cmp.Compare(a.kind, b.kind), store.ComparePaths(a.file.Path, b.file.Path))
	})
	h := holdings{Rev: snap.Rev(), All: []holding{}, More: len(queues) > MaxHeld}
	for _, q := range queues[:min(len(queues), MaxHeld)] {
		one := holding{Kind: q.kind, File: rowOf(q.file), Holder: clientSessionAt(snap, q.file.Session), Since: timeText(q.file.When()), Waiting: len(q.waiters)}
		for _, waiter := range q.waiters[:min(len(q.waiters), MaxWaiting)] {
			one.Line = append(one.Line, clientSessionAt(snap, waiter.Session))
		}
		v.nameUsers(one.Holder)
		v.nameUsers(one.Line...)
		h.All = append(h.All, one)
	}
	return h
}

// queuesOf groups files by the lock that they are for. Waiters of the Go client have files in a directory beside the
// lock. With etcd's recipes, all have a key below one prefix, and the oldest key has the lock.
func queuesOf(files iter.Seq[store.Event]) (queues []queue) {
	lines, recipes := map[string][]store.Event{}, map[string][]store.Event{}
	for f := range files {
		lock, isInLine := strings.CutSuffix(parent(f.Path), ctl.QueueSuffix)
		switch prefix, isRecipe := recipePrefix(f); {
		case etcdfile.IsMetadata(f.Path):
		case isInLine && base(f.Path) == f.Session:
			lines[lock] = append(lines[lock], f)
		case isRecipe:
			recipes[prefix] = append(recipes[prefix], f)
		default:
			queues = append(queues, queue{file: f})
		}
	}
	byAge := func(a, b store.Event) int { return cmp.Compare(createdAt(a), createdAt(b)) }
	for i := range queues {
		queues[i].waiters = slices.SortedFunc(slices.Values(lines[queues[i].file.Path]), byAge)
	}
	for _, keys := range recipes {
		slices.SortFunc(keys, byAge)
		queues = append(queues, queue{file: keys[0], waiters: keys[1:]})
	}
	return queues
}

// recipePrefix returns the name of an etcd lock or election, if f is the key of a contender: that ends in its lease.
func recipePrefix(f store.Event) (string, bool) {
	key, isKey := etcdfile.KeyAt(f.Path)
	prefix, endsInLease := strings.CutSuffix(key, "/"+strings.TrimLeft(f.Session, "0"))
	return prefix, isKey && endsInLease
}

var masterName = regexp.MustCompile(`(?i)(master|leader|primary|elect(ion|ed)?)%?$`)

// guessKind tells the kinds apart. The store does not record which call has created a file. A lock has the name of its
// holder as its body, and nobody waits for a service. A master without a standby is known only by its name.
func (q queue) guessKind(h history) string {
	_, isRecipe := recipePrefix(q.file)
	switch {
	case isRecipe && len(q.file.Body) == 0, h.NamesOwner(q.file):
		return kindLock
	case isRecipe, len(q.waiters) > 0, masterName.MatchString(q.file.Path):
		return kindMaster
	}
	return kindService
}
