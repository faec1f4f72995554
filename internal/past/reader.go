package past

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/store"
)

// Config configures a Reader. It needs a History, a Journal, or both.
type Config struct {
	// History returns what the cluster has in memory. [Reader.Since] needs it.
	History func(context.Context, Filter) (*History, error)

	// Journal is the current segment of a journal, or a backup. Segments lists all of them, the oldest first.
	Journal  string
	Segments func(journal string) ([]string, error)

	// IsOwn says that the journal is the node's own. Its errors only limit what is known.
	IsOwn bool

	// MayLag says that the journal is being written, and may not have yet what has left the history.
	MayLag bool

	// MaxBytes limits the files that all questions together hold while they read the journal. 0 is no limit.
	MaxBytes int64
}

// A Reader is a [Source]. Any number of goroutines may use it.
type Reader struct {
	config Config
	limits *limits
	user   string
}

// New returns a Reader.
func New(c Config) *Reader { return &Reader{config: c, limits: &limits{maxBytes: c.MaxBytes}} }

// For returns the same Reader for the questions of a user: see MaxReadersOfUser.
func (r *Reader) For(user string) *Reader { return &Reader{r.config, r.limits, user} }

// HasJournal reports whether r can reach back beyond the history.
func (r *Reader) HasJournal() bool { return r.config.Journal != "" }

// ask begins a question. The caller closes it.
func (r *Reader) ask(ctx context.Context, s Selection, needsFiles bool) (q *question, err error) {
	q = &question{Reader: r, ctx: ctx, needsFiles: needsFiles, stopRev: math.MaxInt64, stopTime: math.MaxInt64}
	if q.filter, err = s.Filter(); err != nil || r.config.History == nil {
		return q, err
	}
	if q.history, err = r.config.History(ctx, q.filter); err == nil && needsFiles {
		err = q.history.addBefores()
	}
	return q, err
}

// errEarlier means that a replay must begin with an earlier segment.
var errEarlier = errors.New("earlier")

// widen calls try with the history alone, and then with more and more segments, while it returns errEarlier. isAll says
// that there are no more. The number doubles, so the time is linear in what is needed. since is a hint, or zero.
func (q *question) widen(since time.Time, try func(segments int, isAll bool) error) error {
	if q.history != nil {
		if err := try(0, !q.HasJournal()); !errors.Is(err, errEarlier) {
			return err
		}
	}
	if err := q.openJournal(); err != nil {
		return err
	}
	n := 1
	if !since.IsZero() {
		n = q.segmentsSince(since)
	}
	for step := 1; ; n, step = n+step, 2*step {
		n = min(n, len(q.segments))
		if err := try(n, n == len(q.segments)); !errors.Is(err, errEarlier) {
			return err
		}
	}
}

// Changes implements [Source].
func (r *Reader) Changes(ctx context.Context, s Selection, span Span, visit func(Entry) error) error {
	q, err := r.ask(ctx, s, span.Before)
	defer q.close()
	if err != nil {
		return err
	}
	if !span.Until.IsZero() {
		q.stopTime = span.Until.Add(maxSkew).UnixMilli()
	}
	since := span.Since
	if since.IsZero() && span.After == 0 {
		since = time.UnixMilli(1)
	}
	return q.widen(since, func(segments int, isAll bool) error {
		l := &lister{Span: span, visit: visit, isAll: isAll}
		if segments == 0 && !isAll && q.history.CtlSince > max(q.history.Edge.Rev, span.After) {
			return errEarlier
		}
		done, err := q.replay(segments, l)
		done.files.release()
		switch {
		case err != nil:
			return err
		case !done.begun && !isAll:
			return errEarlier
		case done.cause != "" && !l.hasEnded: // no later segment has shown the gap
			return visit(Entry{Edge: &Edge{After: done.rev, Cause: done.cause}})
		}
		return nil
	})
}

// A lister passes on the changes of a span.
type lister struct {
	Span
	visit    func(Entry) error
	isAll    bool
	hasEnded bool
}

func (l *lister) edge(e Edge) error {
	isInSpan := e.Rev > l.After && (l.Since.IsZero() || Moment{Time: l.Since}.isBefore(e))
	switch {
	case !isInSpan || e.IsBeginning():
		return nil
	case e.After == 0 && !l.isAll:
		return errEarlier
	}
	return l.visit(Entry{Edge: &e})
}

// maxSkew is by how much the time of a change may be before that of an earlier one, so that a list still has it.
const maxSkew = time.Minute

func (l *lister) transaction(_ int64, at time.Time, changes []Change) error {
	if !l.Until.IsZero() && !at.Before(l.Until) {
		l.hasEnded = len(changes) > 0 || at.Sub(l.Until) > maxSkew
		if l.hasEnded {
			return errDone
		}
	}
	for _, c := range changes {
		if c.Rev <= l.After || at.Before(l.Since) {
			continue
		}
		if err := l.visit(Entry{Change: c}); err != nil {
			return err
		}
	}
	return nil
}

// Since implements [Source].
func (r *Reader) Since(ctx context.Context, s Selection, at Moment) (d *Difference, err error) {
	q, err := r.ask(ctx, s, true)
	defer q.close()
	switch {
	case err != nil:
		return nil, err
	case at.Rev > 0 && !q.history.hasKept(at.Rev):
		return nil, &Refusal{Reason: NoSuchRev, Rev: q.history.Rev}
	case !at.Time.IsZero():
		q.stopTime = at.Time.UnixMilli()
	case at.Rev > 0:
		q.stopRev = at.Rev
	}
	err = q.widen(at.Time, func(segments int, isAll bool) (err error) {
		if at.Rev == 0 && at.Time.IsZero() {
			d, err = q.sinceLastCommand(segments, isAll)
		} else {
			d, err = q.sinceMoment(at, segments, isAll)
		}
		return err
	})
	return d, err
}

func (q *question) sinceMoment(at Moment, segments int, isAll bool) (*Difference, error) {
	s := &seeker{at: at, isAll: isAll}
	r, err := q.replay(segments, s)
	defer r.files.release()
	if err != nil {
		return nil, err
	}
	if s.gap != nil && (at.Time.IsZero() && at.Rev > r.rev || !at.Time.IsZero() && !at.Time.Before(r.time)) {
		return nil, &Refusal{Reason: TooEarly, Edge: *s.gap}
	}
	rev := r.rev
	if s.next > 0 {
		rev = s.next - 1
	}
	if at.Time.IsZero() {
		rev = at.Rev
	}
	if r.files != nil {
		return q.compareAll(rev, r.files.files)
	}
	former := map[string]*store.Event{}
	for changes := range q.history.transactions(0) {
		if s.next > 0 && changes[0].First >= s.next {
			noteFormer(former, changes)
		}
	}
	return q.compare(rev, former)
}

// A seeker stops a replay at a moment.
type seeker struct {
	at    Moment
	isAll bool
	next  int64 // the first rev after the moment, or 0
	gap   *Edge // the replay has stopped before it
}

func (s *seeker) edge(e Edge) error {
	switch {
	case !s.at.isBefore(e):
		return nil
	case e.After > 0:
		s.gap = &e
		return errDone
	case !s.isAll && !e.IsBeginning():
		return errEarlier
	}
	return &Refusal{Reason: TooEarly, Edge: e}
}

func (s *seeker) transaction(first int64, at time.Time, _ []Change) error {
	if s.at.Time.IsZero() && first > s.at.Rev || !s.at.Time.IsZero() && at.After(s.at.Time) {
		s.next = first
		return errDone
	}
	return nil
}

// noteFormer adds what the files were before some changes, unless an earlier change has done so.
func noteFormer(former map[string]*store.Event, changes []Change) {
	for _, c := range changes {
		if _, isKnown := former[c.Path]; !isKnown {
			former[c.Path] = c.Before
		}
	}
}

// compareAll returns the difference to all files of the selection at a rev.
func (q *question) compareAll(rev int64, files map[string]*store.Event) (*Difference, error) {
	former := maps.Clone(files)
	for now, err := range q.history.Files {
		if err != nil {
			return nil, err
		}
		_, isKey := etcdfile.KeyAt(now.Path)
		switch then := files[now.Path]; {
		case !q.filter.Has(now.Path):
		case then != nil && !isKey && string(then.Body) == string(now.Body):
			delete(former, now.Path)
		default:
			former[now.Path] = then
		}
	}
	return q.compare(rev, former)
}

// compare returns the difference if these are all files that may have changed. Nil stands for a missing file.
func (q *question) compare(rev int64, former map[string]*store.Event) (*Difference, error) {
	d := &Difference{Rev: rev}
	paths := slices.Collect(maps.Keys(former))
	for path := range former { // at level 2, a key may have two files, of which the newer counts
		if _, isKey := etcdfile.KeyAt(path); isKey {
			paths = append(paths, etcdfile.FirstPath(path), etcdfile.FirstPath(path)+etcdfile.OtherName)
		}
	}
	slices.SortFunc(paths, store.ComparePaths)
	for _, path := range slices.Compact(paths) {
		now, err := q.history.File(path, q.history.Rev)
		if err != nil {
			return nil, err
		}
		then, mayDiffer := former[path]
		if !mayDiffer {
			then = now
		}
		if now != nil && q.filter.Has(path) {
			d.Now = append(d.Now, *now)
		}
		if then != nil && q.filter.Has(path) {
			d.Past = append(d.Past, *then)
		}
	}
	return d, nil
}
