package transfer

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// A host of a durable cluster fetches only the changes that it lacks. It replays them on the tree that it has, and
// compares the digest of the result with that of the source before anybody can read it. See sourcechanges.go for the source.

// catchUp is what a fetcher keeps for that.
type catchUp struct {
	base    Base
	purpose purpose
	outcome *Outcome // of a fetch that has installed nothing; it ends the stage

	fetched   journal.Fetched // for the journal
	fetchedAt time.Duration
}

// A Plan says what a host has before it joins, and what it does with the data of a member.
type Plan struct {
	Base    Base
	Purpose purpose
}

// SetPlan is called before the first fetch.
func (r *Fetcher) SetPlan(p Plan) { r.catchUp = catchUp{base: p.Base, purpose: p.Purpose} }

// Outcome returns the result of a fetch that has installed nothing, or nil.
func (r *Fetcher) Outcome() *Outcome { return r.catchUp.outcome }

// Fetched says how the node has last caught up, until the journal has stored that.
func (r *Fetcher) Fetched() journal.Fetched { return r.catchUp.fetched }

// A purpose says what a host that joins does with the data of a member. See peer/dispute.go.
type purpose uint8

const (
	toContinue purpose = iota // the base is its own data
	ToProbe                   // it installs nothing
	ToReplace                 // the base is the data of other members, and this one completes their quorum
)

// An Outcome has the tree of a probe, or says how the data of a member differs from the base.
type Outcome struct {
	Tree     *store.Builder
	Mismatch error
}

// A Base is the data that a host has before it joins.
type Base struct {
	Tree  *store.Replay // or nil
	After int64         // the rev up to which the cluster has the same changes

	HasTail bool // the tree has later changes, so it cannot be continued. It can still be compared with a snapshot
}

// wantsAfter returns the rev after which this node would take changes in place of a snapshot, or 0.
func (r *Fetcher) wantsAfter() int64 {
	switch k := &r.catchUp; {
	case r.host == nil || k.base.HasTail:
		return 0
	case r.node.Engine() == nil:
		return k.base.After
	case r.node.Disks().Commits():
		return r.node.Disks().Applied()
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
func (r *Fetcher) referenceFor(rev int64) reference {
	own := reference{tree: r.node.Store().Snapshot(), common: r.wantsAfter()}
	if b := r.catchUp.base; b.Tree != nil {
		own = reference{b.Tree.Snapshot(), b.After, b.HasTail}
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

// ReplayOf returns a replay that continues a store. total is the memory of the node.
func ReplayOf(s *store.Store, total memory.Total) *store.Replay {
	return s.Replay(min(s.History(), store.MaxUndoChanges), undoBytes(total))
}

// undoBytes limits the history that accompanies a tree.
func undoBytes(total memory.Total) int { return int(memory.AtMost(total.Log(), store.MaxUndoBytes)) }

// takeDifference adds a piece of the difference if it is the next one, and reports that. The last one begins the replay.
func (r *Fetcher) takeDifference(p *codec.Part) bool {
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
	f.difference = append(f.difference, p.Difference...)
	if len(f.difference) == p.DifferenceSize {
		r.beginReplay(f)
	}
	return true
}

func isSameTransfer(a, b *codec.Part) bool {
	return a.Snapshot.Instance == b.Snapshot.Instance && a.DifferenceSize == b.DifferenceSize
}

func (r *Fetcher) beginReplay(f *fetching) {
	k := &r.catchUp
	var tree *store.Replay
	if k.base.Tree != nil {
		tree = k.base.Tree.Fork() // the base may be compared with another member, too
	} else {
		tree = ReplayOf(r.node.Store(), r.config.Memory)
	}
	f.replay.Start(r.host, func() func() {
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
func (r *Fetcher) replayed(f *fetching, b *store.Builder, d *journal.Difference, err error) {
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
func (r *Fetcher) noteMismatch(cause error) {
	id := r.fetching.from
	r.log.Warn("the data of this host differs from that of a member: it is compared with the others", "id", id, "addr", r.host.AddrOf(id), "cause", cause)
	r.fetching = nil
	r.catchUp.outcome = &Outcome{Mismatch: cause}
}

// finish ends a fetch whose data agrees with the base.
func (r *Fetcher) finish(f *fetching, b *store.Builder, fetched journal.Fetched) {
	r.fetching = nil
	if r.catchUp.purpose == ToProbe {
		r.catchUp.outcome = &Outcome{Tree: b}
		return
	}
	r.install(f, b, fetched)
}

// IsReplaying reports whether the whole difference has arrived.
func (r *Fetcher) IsReplaying() bool { return r.fetching != nil && r.fetching.replay.IsPending() }

// NoteFetched keeps for the journal what has been installed.
func (r *Fetcher) NoteFetched(f journal.Fetched, isSnapshot bool) {
	k := &r.catchUp
	isReplaced := k.purpose == ToReplace
	if r.host != nil {
		r.host.Installed(isSnapshot, isReplaced)
	}
	f.IsMismatch = isReplaced || k.fetched.IsMismatch
	k.fetched = f
	k.fetchedAt = r.node.Now()
	k.base = Base{}
	k.purpose = toContinue
}

// forgetFetched frees the changes when the journal of this host has them, or has had time enough.
func (r *Fetcher) forgetFetched() {
	k := &r.catchUp
	switch {
	case k.fetched.Rev == 0:
	case r.node.Disks().StoredHere() >= k.fetched.Rev:
		k.fetched = journal.Fetched{}
	case r.node.Now()-k.fetchedAt > SnapshotKept:
		k.fetched.After, k.fetched.Events = k.fetched.Rev, nil
	}
}
