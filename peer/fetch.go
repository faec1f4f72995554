package peer

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/flow"
	"github.com/ha/doozerd/peer/membership"
	"github.com/ha/doozerd/store"
)

// A fetcher gets the data for a Core: a snapshot, or the changes that it lacks (see catchup.go). It changes the Core only
// by [Core.install].
type fetcher struct {
	core     *Core
	fetching *fetching // or nil
	seeds    []string  // ids of members to fetch a first snapshot from
	catchUp  catchUp

	lastSource string        // of the last snapshot
	keptUntil  time.Duration // that member keeps its log from the snapshot on
}

// A fetching is a snapshot that this node is fetching.
type fetching struct {
	from        string
	sequence    flow.Receiver
	hasWindow   bool          // the source counts its parts, so a repeated request costs no second copy
	askedAt     time.Duration // when the last request was sent
	requests    int           // number of requests since the last progress
	maxRequests int           // number of requests after which the node asks another member, if no part has arrived
	progressAt  time.Duration // when something last arrived
	isArriving  bool          // that was a piece of a frame, whose rest is on its way

	beganAt, loggedAt time.Duration // by the clock that Tick gets
	bytes             int64         // of the parts so far

	after      int64  // see codec.Fetch; 0 once a snapshot arrives
	difference []byte // so far
	replay     job

	head       *codec.Part // first part of the snapshot; nil until it has arrived
	builder    *store.Builder
	own        reference
	changes    int   // of the history, so far
	keyChanges int   // likewise, of keys
	keyBytes   int64 // their size
}

// How often one member is asked for the first part of a snapshot. An isolated node soon asks the next one, because it does not
// know who is alive.
const (
	fetchTries    = 6
	isolatedTries = 3
)

// fetchFrom begins to fetch a snapshot from process id. It returns false if another fetch is under way, unless that member has not
// answered the first request.
func (r *fetcher) fetchFrom(id string, tries int) bool {
	c := r.core
	if f := r.fetching; f != nil && (f.from == id || f.head != nil || f.isArriving || f.requests < 2) {
		return false
	}
	r.fetching = &fetching{from: id, maxRequests: tries, after: r.wantsAfter(), beganAt: c.raw, loggedAt: c.raw}
	r.fetching.sequence.Begin(c.raw)
	r.ask()
	return true
}

// takeAdvice fetches a snapshot, because the log of process id lacks what this node needs. After a long transfer, only its source still has
// that. The engine asks the voters in turn, so it will come to that one.
func (r *fetcher) takeAdvice(id string) {
	c := r.core
	var source, adviser consensus.Peer
	for p := range c.engine.Peers() {
		switch p.ID {
		case id:
			adviser = p
		case r.lastSource:
			source = p
		}
	}
	sourceHasLog := source.Voter && source.Silence < fetchKeepAlive && c.now < r.keptUntil
	// A source that is merely heard may be cut off from the others, or may wait for this node in turn.
	isStuck := source.Applied <= c.engine.LastApplied() && source.Applied < adviser.Applied
	if sourceHasLog && !isStuck {
		return
	}
	r.fetchFrom(r.nearestSource(id), fetchTries)
}

// nearestSource returns the voter to fetch a snapshot from, when process id has offered one. That is id, unless a voter
// that answers and is ahead of this node has less than half its round trip.
func (r *fetcher) nearestSource(id string) string {
	c := r.core
	var limit time.Duration
	for p := range c.engine.Peers() {
		if p.ID == id {
			limit = p.RoundTrip/2 - sameDistance
		}
	}
	for p := range c.engine.Peers() {
		answers := p.RoundTrip > 0 && p.Silence < fetchKeepAlive
		if answers && p.RoundTrip < limit && p.Applied > c.engine.LastApplied() {
			id, limit = p.ID, p.RoundTrip
		}
	}
	return id
}

// tick repeats a request that was not answered, and gives up a source without progress. Before the first snapshot it asks the
// seeds in turn.
func (r *fetcher) tick() {
	c := r.core
	r.forgetFetched()
	if f := r.fetching; f != nil && f.replay.isBusy() {
		return
	}
	f := r.fetching
	if f == nil {
		if c.engine == nil && len(r.seeds) > 0 {
			r.fetchFrom(r.seeds[0], fetchTries)
			r.seeds = append(r.seeds[1:], r.seeds[0])
		}
		return
	}
	r.logProgress()
	f.isArriving = f.isArriving && c.now-f.progressAt < fetchPatience/2
	switch {
	case f.head != nil && c.now-f.progressAt > fetchPatience:
		c.log.Warn("a member has stopped sending its snapshot", "from", f.from, "percent", f.percent())
		r.fetching = nil
	case !f.isDue(c.now, c.config.FillDelay):
	case f.head == nil && f.requests >= f.maxRequests:
		r.fetching = nil // the engine names another member, or the next seed is asked
	default:
		r.ask()
	}
}

// isDue reports whether the request is to be repeated. A source without a window answers each one with a whole part.
func (f *fetching) isDue(now, fillDelay time.Duration) bool {
	waited, backoff := now-f.askedAt, fetchRetry*fillDelay<<min(max(f.requests-1, 0), fetchTries)
	switch {
	case f.isArriving:
		return f.hasWindow && waited >= fetchKeepAlive
	case f.head == nil:
		return waited >= backoff
	case f.hasWindow:
		return waited >= min(backoff, fetchKeepAlive)
	}
	return waited >= fetchKeepAlive
}

// arriving says that a frame from process id is arriving. A part may take any time, as long as it does. It reports whether
// this node fetches from id.
func (r *fetcher) arriving(id string) bool {
	f := r.fetching
	if f == nil || f.from != id {
		return false
	}
	f.isArriving, f.progressAt, f.requests = true, r.core.now, 1
	return true
}

// arrived says that a frame from process id is complete. It need not have been a part.
func (r *fetcher) arrived(id string) {
	if f := r.fetching; f != nil && f.from == id {
		f.isArriving = false
	}
}

// fetchAgain repeats the first request to process id, because a link has opened, and there was none for the request or its answer.
func (r *fetcher) fetchAgain(id string) {
	if f := r.fetching; f != nil && f.from == id && f.head == nil && !f.isArriving {
		f.requests = 0
		r.ask()
	}
}

// percent returns how many of the files and their changes have arrived. Nobody knows the length of the history of keys.
func (f *fetching) percent() int { return min(100*f.offset()/max(f.head.Length(), 1), 99) }

func (r *fetcher) logProgress() {
	c := r.core
	if f := r.fetching; f.head != nil && c.raw-f.loggedAt >= fetchLogInterval {
		f.loggedAt = c.raw
		if f.head.DifferenceSize > 0 {
			c.log.Info("fetching the missed changes", "from", f.from, "percent", f.percent(), "bytes", f.bytes)
			return
		}
		c.log.Info("fetching a snapshot", "from", f.from, "percent", f.percent(), "bytes", f.bytes, "files", f.builder.Len(), "of", f.head.Files)
	}
}

// addStatus reports the progress of a fetch. A problem keeps its text, so the figures are in its step.
func (r *fetcher) addStatus(s *membership.Status) {
	f := r.fetching
	if f == nil || f.head == nil {
		return
	}
	took := max(r.core.raw-f.beganAt, time.Millisecond)
	megabytes := float64(f.bytes) / 1e6
	progress := fmt.Sprintf("%d %% (%.1f MB at %.1f MB/s)", f.percent(), megabytes, megabytes/took.Seconds())
	text := "this node is fetching the data from member " + membership.Printable(f.from)
	s.Add(membership.Problem{Text: text, For: took, Steps: []membership.Step{{Text: "the transfer of the data is at " + progress}}})
}

// loseSeed records that process id sends no first snapshot.
func (r *fetcher) loseSeed(id string) {
	if r.core.engine != nil || !slices.Contains(r.seeds, id) {
		return
	}
	r.seeds = slices.DeleteFunc(r.seeds, func(seed string) bool { return seed == id })
	if r.fetching != nil && r.fetching.from == id {
		r.fetching = nil
	}
}

// ask acknowledges the parts that have arrived, and asks for the next ones.
func (r *fetcher) ask() {
	c := r.core
	f := r.fetching
	f.askedAt = c.now
	f.requests++
	n := codec.Note{Kind: codec.FetchPart, To: f.from}
	if !c.config.FirstRelease {
		n.Sequence = f.sequence.Next()
	}
	if f.head != nil {
		n.Fetch = codec.Fetch{Instance: f.head.Snapshot.Instance, Offset: f.offset()}
	}
	n.Fetch.After = f.after
	if c.engine != nil {
		n.Fetch.Above = c.engine.LastApplied()
	}
	c.note(n)
}

// onPart handles a part of the snapshot that is being fetched, or the count of the parts that were sent.
func (r *fetcher) onPart(n *codec.Note) {
	c := r.core
	f, p := r.fetching, n.Part
	if f == nil || n.From != f.from || r.isReplaying() {
		return
	}
	f.hasWindow = n.Sequence.Attempt > 0
	instance := n.Fetch.Instance
	if p != nil {
		if p.Rev == 0 && c.members.Founding() == nil {
			return // the sender's store is still empty
		}
		instance = p.Snapshot.Instance
	}
	if c.engine != nil && instance <= c.engine.LastApplied() {
		r.fetching = nil // this node has caught up in another way
		return
	}
	if isCollecting := p == nil && n.Fetch.After > 0; isCollecting {
		f.progressAt, f.requests = c.now, 1
	}
	isProgress := p != nil && r.takePart(p)
	if r.fetching == nil || r.isReplaying() {
		return
	}
	if isProgress {
		f.progressAt, f.requests = c.now, 0
		f.bytes += int64(partSize(p))
	}
	switch {
	case f.sequence.IsGap(n.Sequence):
		f.sequence.Begin(c.raw)
		f.requests = max(f.requests-1, 0) // the source has answered
		r.ask()
	case p != nil && f.sequence.Take(n.Sequence), isProgress && !f.hasWindow:
		r.ask()
	}
}

// takePart adds a part to the snapshot if it is the next one, and reports that. The last part ends the fetch, and so does an
// invalid one.
func (r *fetcher) takePart(p *codec.Part) bool {
	c := r.core
	f := r.fetching
	if p.DifferenceSize > 0 {
		return r.takeDifference(p)
	}
	if p.Offset == 0 && (f.head == nil || !isSameTransfer(p, f.head)) {
		f.head, f.builder, f.after, f.difference = p, store.NewBuilder(p.Rev), 0, nil
		f.changes, f.keyChanges, f.keyBytes = 0, 0, 0
		f.builder.Deleted(p.Deleted)
		f.own = r.referenceFor(p.Rev)
		f.builder.Reuse(f.own.tree)
	}
	if f.head == nil || !isSameTransfer(p, f.head) || p.Offset != f.offset() {
		return false // repeated or late
	}
	if err := f.own.compare(p.Content); err != nil {
		r.noteMismatch(err)
		return false
	}
	if err := f.add(p); err != nil {
		c.log.Error("a member sent an invalid snapshot", "from", f.from, "err", err)
		r.fetching = nil
		return false
	}
	err := f.addHistory(p)
	wantsMore, keysErr := f.addKeyHistory(p, c.store.KeyHistoryBytes())
	if err := cmp.Or(err, keysErr); err != nil {
		c.log.Error("a member sent an invalid history, so watches cannot resume here from an earlier rev", "from", f.from, "err", err)
	}
	if f.offset() < f.head.Length() || wantsMore {
		return true
	}
	r.finish(f, f.builder, journal.Fetched{After: f.head.Rev, Rev: f.head.Rev})
	return true
}

// offset returns where the next part begins.
func (f *fetching) offset() int {
	if f.head.DifferenceSize > 0 {
		return len(f.difference)
	}
	return f.builder.Len() + f.changes + f.keyChanges
}

// addKeyHistory adds the changes of keys in a part. It reports whether there are older ones, and room for them. The
// snapshot can be used even after an error.
func (f *fetching) addKeyHistory(p *codec.Part, limit int64) (wantsMore bool, err error) {
	if len(p.KeyHistory) == 0 || f.offset() < f.head.Length() {
		return false, nil
	}
	history, err := keyspace.DecodeHistoryPart(p.KeyHistory)
	if err == nil {
		err = f.builder.AddKeyHistory(history)
	}
	f.keyChanges += len(history.Undos)
	f.keyBytes += int64(len(p.KeyHistory))
	hasProgress := err == nil && f.offset() > p.Offset
	return hasProgress && !history.IsLast && f.keyBytes < limit, err
}

// addHistory adds the changes in a part. The snapshot can be used even after an error.
func (f *fetching) addHistory(p *codec.Part) (err error) {
	if p.History == nil || f.builder.Len() < f.head.Files {
		return nil
	}
	if f.changes == 0 {
		f.builder.BeginPast(p.History.Since, p.History.CtlSince)
	}
	for _, u := range p.History.Undo {
		f.changes++
		err = cmp.Or(err, f.builder.AddUndo(u))
	}
	return err
}

func (f *fetching) add(p *codec.Part) error {
	if p.Length() != f.head.Length() || p.Files != f.head.Files {
		return fmt.Errorf("a part of %d files, after one of %d", p.Files, f.head.Files)
	}
	if p.End() == p.Offset && f.head.Length() > f.offset() {
		return fmt.Errorf("no files from %d on, of %d", p.Offset, f.head.Files)
	}
	for _, file := range p.Content {
		if err := f.builder.Add(store.Event{Rev: file.Rev, Op: store.Set, Path: file.Path, Body: file.Body, Session: file.Session, Changed: file.Changed, Key: file.Key}); err != nil {
			return err
		}
	}
	return nil
}

// install continues from the tree that was fetched if it is newer than the state of this node.
func (c *Core) install(f *fetching, b *store.Builder, fetched journal.Fetched) {
	if err := c.installAt(f.head, b, fetched); err != nil {
		c.log.Error("a snapshot from a member cannot be used", "from", f.from, "err", err)
		return
	}
	c.fetcher.lastSource, c.fetcher.keptUntil = f.from, c.now+snapshotKept
}

func (c *Core) installAt(head *codec.Part, b *store.Builder, fetched journal.Fetched) error {
	before, wasVoter, install := uint64(0), false, c.store.CatchUp
	if c.engine == nil {
		install = c.store.Install // the store may have the data of a former cluster, or wrong data
		if err := c.begin(head.Snapshot); err != nil {
			return err
		}
	} else {
		if now := c.store.Snapshot().Rev(); head.Rev < now && head.Snapshot.Instance > c.engine.LastApplied() {
			return fmt.Errorf("%w: instance %d is of rev %d, and here is rev %d", codec.ErrImpossible, head.Snapshot.Instance, head.Rev, now)
		}
		before, wasVoter = c.engine.LastApplied(), c.engine.Writable()
		newer, err := c.engine.Install(head.Snapshot)
		if !newer || err != nil {
			return err
		}
	}
	if head.Rev > c.store.Snapshot().Rev() {
		c.store.SetLogIndex(firstLogIndex(head.Snapshot.Instance + 1))
		if err := c.installTree(b, install); err != nil {
			panic("peer: broken: the engine went on from a snapshot, and the store did not: " + err.Error())
		}
	}
	c.fetcher.noteFetched(fetched, head.DifferenceSize == 0)
	if head.DifferenceSize > 0 {
		c.log.Info("took the missed changes", "after", fetched.After, "rev", head.Rev, "changes", len(fetched.Events), "bytes", head.DifferenceSize)
	} else {
		c.log.Info("took a snapshot", "instance", head.Snapshot.Instance, "before", before, "rev", head.Rev, "files", head.Files)
	}
	c.members.Installed(head.Snapshot, wasVoter)
	c.suspectPredecessors()
	if c.engine.Writable() != wasVoter {
		c.pulse.at = c.now
	}
	return nil
}

// suspectPredecessors tells the engine that the other members with the address of this process have ended. A process that was restarted
// would otherwise choose one of them as its upstream, and wait for it.
func (c *Core) suspectPredecessors() {
	for _, m := range c.members.Hosts() {
		if m.Addr == c.config.Addr && m.ID != c.config.ID {
			c.engine.Suspect(m.ID)
		}
	}
}
