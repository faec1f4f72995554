package peer

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// maxSnapshots is how many snapshots are kept for other processes at once.
const maxSnapshots = 4

// A source holds the snapshots that other processes fetch part by part. A snapshot is immutable, so keeping one
// costs only the memory of what has changed since. If that is too much, the store revokes it, and the fetch starts again.
type source struct{ held []*servedSnapshot }

// A servedSnapshot is sent in parts to the processes that ask for it.
type servedSnapshot struct {
	position   consensus.Snapshot
	tree       *store.Hold
	last       store.Event // the event that led to tree
	founded    bool        // the cluster had its first files, which name the members
	born, used time.Duration

	undo store.UndoLog // the history of tree
}

// onFetch sends a part of the snapshot that was asked for. If that one is not kept, it sends the first part of
// the newest.
func (c *Core) onFetch(n *codec.Note) {
	if c.engine == nil || !c.Joined() && !c.foundsWith(n.From) || c.members.Escaping() || n.Fetch.Offset < 0 {
		return
	}
	c.source.forget(c.now)
	h, offset := c.source.find(n.Fetch.Instance), n.Fetch.Offset
	continues := offset > 0 && n.Fetch.Above == 0 // perhaps the snapshot of instance 0, which a recovery has
	if h == nil || !h.mayHave(offset) || h.position.Instance <= n.Fetch.Above && !continues {
		h, offset = c.newest(n.Fetch.Above), 0
	}
	if h.position.Instance > n.Fetch.Above {
		c.members.Joining() // a process that has applied all of this already is not joining: one that has lost the majority asks again and again
	}
	h.used = c.now
	part := h.part(offset)
	if c.config.FirstRelease {
		for k := range part.Content {
			part.Content[k].Changed = 0
		}
		part.History = nil
	}
	c.note(codec.Note{Kind: codec.PartOf, To: n.From, Part: part})
}

// foundsWith reports whether this node is founding a cluster together with id. id may need a snapshot even
// though the store is still empty. A joining process waits until it is not.
func (c *Core) foundsWith(id string) bool {
	f := c.members.Founding()
	return f != nil && f.Has(id)
}

func (s *source) find(instance uint64) *servedSnapshot {
	for _, h := range s.held {
		if h.position.Instance == instance {
			return h
		}
	}
	return nil
}

// newest returns a recent snapshot. If possible, its instance is above the given one. It names the current voters: those before them may
// have ended, and the process that joins would have to find others first.
func (c *Core) newest(above uint64) *servedSnapshot {
	s, position := &c.source, c.engine.Snapshot()
	if k := len(s.held); k > 0 && c.now-s.held[k-1].born < snapshotFresh {
		h := s.held[k-1]
		if h.founded == c.Joined() && lastEra(h.position) == lastEra(position) && (h.position.Instance > above || position.Instance <= above) {
			return h
		}
	}
	if len(s.held) == maxSnapshots {
		s.held[0].tree.Release()
		s.held = slices.Delete(s.held, 0, 1)
	}
	h := &servedSnapshot{position: position, tree: c.store.Hold(c.store.Snapshot()), last: c.store.Last(), founded: c.Joined(), born: c.now, used: c.now}
	h.undo = c.store.UndoLog(c.store.Snapshot().Rev(), store.MaxUndoChanges, int(memory.AtMost(c.config.shares().Log(), store.MaxUndoBytes)))
	s.held = append(s.held, h)
	return h
}

// lastEra returns the instance from which the newest voters vote.
func lastEra(s consensus.Snapshot) uint64 { return s.Eras[len(s.Eras)-1].From }

// forget drops the snapshots that nobody fetches any more, and those that were revoked.
func (s *source) forget(now time.Duration) {
	s.drop(func(h *servedSnapshot) bool { return now-h.used > snapshotKept || h.files() == nil })
}

func (s *source) forgetAll() { s.drop(func(*servedSnapshot) bool { return true }) }

func (s *source) drop(unwanted func(*servedSnapshot) bool) {
	s.held = slices.DeleteFunc(s.held, func(h *servedSnapshot) bool {
		if !unwanted(h) {
			return false
		}
		h.tree.Release()
		return true
	})
}

// files returns the tree, or nil if the store has revoked it. Only applying a change does that.
func (h *servedSnapshot) files() *store.Snapshot {
	tree, _ := h.tree.Snapshot()
	return tree
}

// mayHave reports whether a part may begin at offset. The history of keys has no fixed length: compactions shorten it.
func (h *servedSnapshot) mayHave(offset int) bool {
	return offset <= h.files().Len()+len(h.undo.Changes) || h.files().HasLevel3()
}

// part returns the part that begins at offset. The history of keys comes last, and its changes get parts of their own.
func (h *servedSnapshot) part(offset int) *codec.Part {
	p := h.filesPart(offset)
	if keys := h.files().Keys(); keys != nil && p.End() >= p.Length() {
		size := codec.MaxPartBytes
		if p.End() > offset {
			size = 0
		}
		p.KeyHistory = keys.HistoryPart(p.End()-p.Length(), size).Append(nil)
	}
	return p
}

// filesPart returns the files from offset on. Their history follows, in the same part if there is room.
func (h *servedSnapshot) filesPart(offset int) *codec.Part {
	tree := h.files()
	p := &codec.Part{Snapshot: h.position, Rev: tree.Rev(), Files: tree.Len(), Offset: offset}
	if offset == 0 && h.last.Op == store.Del {
		p.Deleted = h.last.Path
	}
	bytes := 0
	for e := range tree.Files(min(offset, p.Files)) {
		bytes += len(e.Path) + len(e.Body)
		if len(p.Content) == codec.MaxPartFiles || bytes > codec.MaxPartBytes && len(p.Content) > 0 {
			break
		}
		p.Content = append(p.Content, codec.File{Path: e.Path, Rev: e.Rev, Body: e.Body, Session: e.Session, Changed: e.Changed, Key: e.Key})
	}
	if h.undo.Since >= p.Rev {
		return p
	}
	p.History = &codec.History{Since: h.undo.Since, CtlSince: h.undo.CtlSince, Changes: len(h.undo.Changes)}
	if first := offset + len(p.Content) - p.Files; first >= 0 {
		for _, u := range h.undo.Changes[min(first, len(h.undo.Changes)):] {
			bytes += u.Size()
			if count := len(p.Content) + len(p.History.Undo); count == codec.MaxPartFiles || bytes > codec.MaxPartBytes && count > 0 {
				break
			}
			p.History.Undo = append(p.History.Undo, u)
		}
	}
	return p
}

// A fetching is a snapshot that this node is fetching.
type fetching struct {
	from        string
	head        *codec.Part // first part of the snapshot; nil until it has arrived
	builder     *store.Builder
	changes     int           // of the history, so far
	keyChanges  int           // likewise, of keys
	keyBytes    int64         // their size
	askedAt     time.Duration // when the last request was sent
	requests    int           // number of requests since the last part arrived
	maxRequests int           // number of requests after which the node asks another member
}

// How often one member is asked for a part of a snapshot. An isolated node soon asks the next one, because it does not
// know who is alive.
const (
	fetchTries    = 6
	isolatedTries = 2
)

// fetchFrom begins to fetch a snapshot from process id. It returns false if another fetch is under way, unless that member has not
// answered the first request.
func (c *Core) fetchFrom(id string, tries int) bool {
	if f := c.fetching; f != nil && (f.from == id || f.head != nil || f.requests < 2) {
		return false
	}
	c.fetching = &fetching{from: id, maxRequests: tries}
	c.ask()
	return true
}

// fetch repeats a request that was not answered. Before the first snapshot it asks the seeds in turn.
func (c *Core) fetch() {
	f := c.fetching
	switch {
	case f == nil && c.engine == nil && len(c.seeds) > 0:
		c.fetchFrom(c.seeds[0], fetchTries)
		c.seeds = append(c.seeds[1:], c.seeds[0])
	case f == nil || c.now-f.askedAt < fetchRetry*c.config.FillDelay<<(f.requests-1):
	case f.requests >= f.maxRequests:
		c.fetching = nil // the engine names another member, or the next seed is asked
	default:
		c.ask()
	}
}

// loseSeed records that process id sends no first snapshot.
func (c *Core) loseSeed(id string) {
	if c.engine != nil || !slices.Contains(c.seeds, id) {
		return
	}
	c.seeds = slices.DeleteFunc(c.seeds, func(seed string) bool { return seed == id })
	if c.fetching != nil && c.fetching.from == id {
		c.fetching = nil
	}
}

func (c *Core) ask() {
	f := c.fetching
	f.askedAt = c.now
	f.requests++
	n := codec.Note{Kind: codec.FetchPart, To: f.from}
	if f.head != nil {
		n.Fetch = codec.Fetch{Instance: f.head.Snapshot.Instance, Offset: f.offset()}
	}
	if c.engine != nil {
		n.Fetch.Above = c.engine.LastApplied()
	}
	c.note(n)
}

// onPart handles a part of the snapshot that is being fetched.
func (c *Core) onPart(n *codec.Note) {
	f, p := c.fetching, n.Part
	if f == nil || p == nil || n.From != f.from {
		return
	}
	if p.Rev == 0 && c.members.Founding() == nil {
		return // the sender's store is still empty
	}
	if c.engine != nil && p.Snapshot.Instance <= c.engine.LastApplied() {
		c.fetching = nil // this node has caught up in another way
		return
	}
	if p.Offset == 0 && (f.head == nil || p.Snapshot.Instance != f.head.Snapshot.Instance) {
		f.head, f.builder = p, store.NewBuilder(p.Rev)
		f.changes, f.keyChanges, f.keyBytes = 0, 0, 0
		f.builder.Deleted(p.Deleted)
		f.builder.Reuse(c.store.Snapshot())
	}
	if f.head == nil || p.Snapshot.Instance != f.head.Snapshot.Instance || p.Offset != f.offset() {
		return // repeated or late
	}
	if err := f.add(p); err != nil {
		c.log.Error("a member sent an invalid snapshot", "from", f.from, "err", err)
		c.fetching = nil
		return
	}
	err := f.addHistory(p)
	wantsMore, keysErr := f.addKeyHistory(p, c.store.KeyHistoryBytes())
	if err := cmp.Or(err, keysErr); err != nil {
		c.log.Error("a member sent an invalid history, so watches cannot resume here from an earlier rev", "from", f.from, "err", err)
	}
	f.requests = 0
	if f.offset() < f.head.Length() || wantsMore {
		c.ask()
		return
	}
	c.fetching = nil
	if err := c.install(f.head, f.builder); err != nil {
		c.log.Error("a snapshot from a member cannot be used", "from", f.from, "err", err)
	}
}

// offset returns where the next part begins.
func (f *fetching) offset() int { return f.builder.Len() + f.changes + f.keyChanges }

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

// install continues from a snapshot if it is newer than the state of this node.
func (c *Core) install(head *codec.Part, b *store.Builder) error {
	before, wasVoter, install := uint64(0), false, c.store.CatchUp
	if c.engine == nil {
		install = c.store.Install // the store may have the data of a former cluster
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
	c.log.Info("took a snapshot", "instance", head.Snapshot.Instance, "before", before, "rev", head.Rev, "files", head.Files)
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
