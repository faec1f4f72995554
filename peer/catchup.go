package peer

import (
	"errors"
	"fmt"
	"time"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/membership"
	"github.com/ha/doozerd/store"
)

// A host of a durable cluster fetches only the changes that it lacks. It replays them on the tree that it has, and
// compares the digest of the result with that of the source before anybody can read it. See sourcechanges.go for the source.

// catchUp is what a core keeps for that.
type catchUp struct {
	host *environment // does the work that takes long; nil if the core takes and sends only snapshots

	base       base
	isMismatch bool // the next fetch takes a snapshot

	fetched   journal.Fetched // for the journal
	fetchedAt time.Duration
}

// A base is the data that a host has before it joins.
type base struct {
	tree  *store.Replay // or nil
	after int64         // the rev up to which the cluster has the same changes
}

// wantsAfter returns the rev after which this node would take changes in place of a snapshot, or 0.
func (r *fetcher) wantsAfter() int64 {
	c := r.core
	switch k := &r.catchUp; {
	case k.host == nil || k.isMismatch:
		return 0
	case c.engine == nil:
		return k.base.after
	case c.disks.Commits():
		return c.disks.Applied()
	}
	return 0
}

// similarTree returns the tree that has most of the values of the next snapshot.
func (r *fetcher) similarTree() *store.Snapshot {
	if tree := r.catchUp.base.tree; tree != nil {
		return tree.Snapshot()
	}
	return r.core.store.Snapshot()
}

func (e *environment) replayOf(s *store.Store) *store.Replay {
	return s.Replay(min(s.History(), store.MaxUndoChanges), e.config.undoBytes())
}

// takeDifference adds a piece of the difference if it is the next one, and reports that. The last one begins the replay.
func (r *fetcher) takeDifference(p *codec.Part) bool {
	f := r.fetching
	if f.after == 0 {
		return false // late
	}
	if p.Offset == 0 && (f.head == nil || !isSameTransfer(p, f.head)) {
		f.head, f.difference = p, nil
	}
	if f.head == nil || !isSameTransfer(p, f.head) || p.Offset != len(f.difference) {
		return false
	}
	if f.difference = append(f.difference, p.Difference...); len(f.difference) == p.DifferenceSize {
		r.beginReplay(f)
	}
	return true
}

func isSameTransfer(a, b *codec.Part) bool {
	return a.Snapshot.Instance == b.Snapshot.Instance && a.DifferenceSize == b.DifferenceSize
}

func (r *fetcher) beginReplay(f *fetching) {
	k := &r.catchUp
	tree := k.base.tree
	if k.base = (base{}); tree == nil {
		tree = k.host.replayOf(r.core.store)
	}
	f.replay.start(k.host, func() func() {
		b, d, err := replayDifference(tree, f.difference, f.head.Rev)
		return func() { r.replayed(f, b, d, err) }
	})
}

var errDigest = errors.New("the digests differ")

// replayDifference returns the tree at rev to which a difference leads.
func replayDifference(tree *store.Replay, content []byte, rev int64) (*store.Builder, *journal.Difference, error) {
	d, err := journal.DecodeDifference(content)
	if err != nil {
		return nil, nil, err
	}
	own := tree.Snapshot().Rev()
	if own >= rev && own > d.After { // a member has caught up in another way
		return nil, nil, nil
	}
	for _, e := range d.Events {
		if e.Rev > own {
			_ = tree.Apply(e) // Finish returns the error
		}
	}
	b, err := tree.Finish(rev, d.Pulses)
	if err != nil {
		return nil, nil, err
	}
	result, err := b.Snapshot()
	if err == nil && journal.Digest(result) != d.Digest {
		err = errDigest
	}
	return b, d, err
}

// replayed installs the result of a replay. If that is wrong, the node fetches a snapshot.
func (r *fetcher) replayed(f *fetching, b *store.Builder, d *journal.Difference, err error) {
	r.fetching = nil
	switch {
	case err != nil:
		r.core.log.Error(mismatchText+": it fetches a snapshot", "from", f.from, "after", f.after, "rev", f.head.Rev, "cause", err)
		r.catchUp.isMismatch = true
		r.catchUp.host.mismatches.Add(1)
		r.fetchFrom(f.from, fetchTries)
	case b != nil:
		r.core.install(f, b, journal.Fetched{After: d.After, Rev: f.head.Rev, Events: d.Events})
	}
}

// isReplaying reports whether the whole difference has arrived.
func (r *fetcher) isReplaying() bool { return r.fetching != nil && r.fetching.replay.done != nil }

// noteFetched keeps for the journal what has been installed.
func (r *fetcher) noteFetched(f journal.Fetched) {
	k := &r.catchUp
	f.IsMismatch = k.isMismatch || k.fetched.IsMismatch
	k.base, k.isMismatch, k.fetched, k.fetchedAt = base{}, false, f, r.core.now
}

// forgetFetched frees the changes when the journal of this host has them, or has had time enough.
func (r *fetcher) forgetFetched() {
	k := &r.catchUp
	switch {
	case k.fetched.Rev == 0:
	case r.core.disks.StoredHere() >= k.fetched.Rev:
		k.fetched = journal.Fetched{}
	case r.core.now-k.fetchedAt > snapshotKept:
		k.fetched.After, k.fetched.Events = k.fetched.Rev, nil
	}
}

// Fetched says how the node has last caught up. It is for the journal in this process.
func (n *Node) Fetched() (fetched journal.Fetched) {
	done := make(chan struct{})
	n.withCore(func(c *Core) {
		fetched = c.fetcher.catchUp.fetched
		close(done)
	}, func() { close(done) })
	<-done
	return fetched
}

// Mismatches returns how often the data of this node has had another digest than that of its cluster.
func (e *environment) Mismatches() int64 { return e.mismatches.Load() }

const mismatchText = "the data of this host was corrupt, and differed from that of the cluster"

// addMismatch reports corruption until the process exits.
func (e *environment) addMismatch(s *membership.Status) {
	if e.mismatches.Load() == 0 {
		return
	}
	steps := []membership.Step{
		{Text: "the node has replaced its data by a snapshot: check the disk and the memory of this host"},
		{Text: fmt.Sprintf("keep %s.corrupt-REV for a bug report, and restart doozerd here to clear this problem", e.config.Journal)},
	}
	s.Add(membership.Problem{Text: mismatchText, Steps: steps})
}
