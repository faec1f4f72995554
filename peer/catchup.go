package peer

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// A host of a durable cluster fetches only the changes that it lacks. It replays them on the tree that it has, and
// compares the digest of the result with that of the source before anybody can read it. See sourcechanges.go for the source.

// catchUp is what a core keeps for that.
type catchUp struct {
	host *environment // does the work that takes long; nil if the core takes and sends only snapshots

	base    base
	purpose purpose
	outcome *outcome // of a fetch that has installed nothing; it ends the stage

	fetched   journal.Fetched // for the journal
	fetchedAt time.Duration
}

// A purpose says what a host that joins does with the data of a member. See dispute.go.
type purpose uint8

const (
	toContinue purpose = iota // the base is its own data
	toProbe                   // it installs nothing
	toReplace                 // the base is the data of other members, and this one completes their quorum
)

// An outcome has the tree of a probe, or says how the data of a member differs from the base.
type outcome struct {
	tree     *store.Builder
	mismatch error
}

// A base is the data that a host has before it joins.
type base struct {
	tree  *store.Replay // or nil
	after int64         // the rev up to which the cluster has the same changes

	hasTail bool // the tree has later changes, so it cannot be continued. It can still be compared with a snapshot
}

// wantsAfter returns the rev after which this node would take changes in place of a snapshot, or 0.
func (r *fetcher) wantsAfter() int64 {
	c := r.core
	switch k := &r.catchUp; {
	case k.host == nil || k.base.hasTail:
		return 0
	case c.engine == nil:
		return k.base.after
	case c.disks.Commits():
		return c.disks.Applied()
	}
	return 0
}

// A reference is the tree that a node has when a snapshot begins to arrive. It has most values of that snapshot.
type reference struct {
	tree    *store.Snapshot
	common  int64 // the rev up to which the snapshot has the same changes, or 0
	hasTail bool  // see base
}

// referenceFor returns what this node can compare with the snapshot of a rev.
func (r *fetcher) referenceFor(rev int64) reference {
	own := reference{tree: r.core.store.Snapshot(), common: r.wantsAfter()}
	if b := r.catchUp.base; b.tree != nil {
		own = reference{b.tree.Snapshot(), b.after, b.hasTail}
	}
	own.hasTail = own.hasTail || own.common > rev
	own.common = min(own.common, rev)
	return own
}

// compare returns an error if a file of a snapshot has not changed since the common rev, and the reference lacks it or has
// another value. A snapshot comes without a digest, but it must not overwrite intact data either.
func (own reference) compare(files []codec.File) error {
	for _, file := range files {
		if file.Rev > own.common || store.IsPulse(file.Path) {
			continue
		}
		body, rev, _ := own.tree.Get(file.Path)
		isChangedByTail := own.hasTail && (rev == store.Missing || rev > own.common)
		isSame := rev == file.Rev && bytes.Equal(body, file.Body)
		if !isSame && !isChangedByTail {
			return fmt.Errorf("the file of rev %d differs", file.Rev)
		}
	}
	return nil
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
	var tree *store.Replay
	if k.base.tree != nil {
		tree = k.base.tree.Fork() // the base may be compared with another member, too
	} else {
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

// replayed installs the result of a replay, unless that is wrong.
func (r *fetcher) replayed(f *fetching, b *store.Builder, d *journal.Difference, err error) {
	switch {
	case err != nil:
		r.noteMismatch(err)
	case b != nil:
		r.finish(f, b, journal.Fetched{After: d.After, Rev: f.head.Rev, Events: d.Events})
	default:
		r.fetching = nil
	}
}

// noteMismatch ends a fetch whose data differs from the base. It does not say which of the two is wrong.
func (r *fetcher) noteMismatch(cause error) {
	id := r.fetching.from
	r.core.log.Warn(differenceText, "id", id, "addr", r.catchUp.host.router.addrs[id], "cause", cause)
	r.fetching = nil
	r.catchUp.outcome = &outcome{mismatch: cause}
}

// finish ends a fetch whose data agrees with the base.
func (r *fetcher) finish(f *fetching, b *store.Builder, fetched journal.Fetched) {
	r.fetching = nil
	if r.catchUp.purpose == toProbe {
		r.catchUp.outcome = &outcome{tree: b}
		return
	}
	r.core.install(f, b, fetched)
}

// isReplaying reports whether the whole difference has arrived.
func (r *fetcher) isReplaying() bool { return r.fetching != nil && r.fetching.replay.done != nil }

// noteFetched keeps for the journal what has been installed.
func (r *fetcher) noteFetched(f journal.Fetched, isSnapshot bool) {
	k := &r.catchUp
	isReplaced := k.purpose == toReplace
	if k.host != nil && (isSnapshot || isReplaced) {
		k.host.snapshots++
	}
	if isReplaced {
		k.host.noteReplaced()
	}
	f.IsMismatch = isReplaced || k.fetched.IsMismatch
	k.fetched = f
	k.fetchedAt = r.core.now
	k.base = base{}
	k.purpose = toContinue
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
		fetched.Snapshots = n.snapshots
		close(done)
	}, func() { close(done) })
	<-done
	return fetched
}
