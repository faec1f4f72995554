package session

import (
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// The members of a lost cluster may not have its last sessions. So the next cluster suspends sessions until the longest of them is
// over. Most sessions are short, and the file [ctl.TTLLimitPath] proves that none was longer:
//
//  1. While the file is there, no server grants time to a session with a ttl above the limit. Members exchange neither decisions nor
//     data with processes of releases that do not support the limit.
//  2. The file is deleted in two steps. First its content says that the limit is lifted. The file is deleted when each process that may
//     take itself for a voter has applied that, or after [Settled].
//  3. A founder of the next cluster relies on the file only if the file was decided, and the founder's last contact with a majority is
//     younger than a time that is shorter than [Settled]: see package peer. A mere vote for the file proves nothing.
//
// Why that is enough: suppose that a founder has the file, and does not have a long session. Then the limit was lifted after its last
// contact, and the founder has not applied that. So the lost cluster has decided something later than [Settled] after that contact. The
// contact is then too old to rely on the file.
//
// The first of the voters that are heard sets the limit, when nothing has spoken against it for limitPause.
// After a limit was lifted, the pause is longPause.
type limit struct {
	openings   []opening
	quietSince time.Duration // since when nothing speaks against a limit; 0 if something does
	lifted     lifted
}

// An opening is a session that exists, and gets its first time when there is no limit.
type opening struct {
	id    string
	rev   int64
	done  func(int64, error)
	since time.Duration

	hasTicket bool // another node may tell the client that the session is open, so only its ttl may end it
}

// lifted is what this node knows of a limit that was lifted.
type lifted struct {
	rev      int64         // of the file
	since    time.Duration // when this node first saw it
	instance uint64        // which this node had applied then
}

// limitOf returns the limit, or 0 if there is none, and the rev of its file.
func (k *Keeper) limitOf(tree *store.Snapshot) (ttl time.Duration, rev int64) {
	body, rev, _ := tree.Get(ctl.TTLLimitPath)
	if l := ctl.ParseTTLLimit(body); l.Cluster == k.config.Cluster() {
		ttl = l.TTL
	}
	return ttl, rev
}

// IsLimited reports whether there is a limit, also if it was lifted.
func (k *Keeper) IsLimited() bool {
	ttl, _ := k.limitOf(k.config.Store.Snapshot())
	return ttl > 0
}

// HasOnlyShort reports whether the tree has a ttl limit that was not lifted, and no session or lease that conflicts with the limit.
func (k *Keeper) HasOnlyShort(tree *store.Snapshot) bool {
	ttl, _ := k.limitOf(tree)
	return ttl == ctl.DefaultTTL && !hasLong(tree) && !hasLeaseAboveLimit(tree)
}

// hasLongLease is hasLong for the current tree. The leases tell it faster than the files, if this node has them.
func (k *Keeper) hasLongLease(tree *store.Snapshot) bool {
	c := k.lessor
	if c == nil || !k.hasAllLeases(c, tree) {
		return hasLong(tree)
	}
	for _, e := range c.sessions {
		if e.file.TTL > ctl.DefaultTTL {
			return true
		}
	}
	return false
}

func hasLong(tree *store.Snapshot) bool {
	for f := range tree.All(sessionGlob) {
		if ctl.ParseSession(f.Body).TTL > ctl.DefaultTTL {
			return true
		}
	}
	return false
}

// LiftLimit begins to lift the limit, if there is one. Call it again while [Keeper.IsLimited].
func (k *Keeper) LiftLimit() {
	if ttl, rev := k.limitOf(k.config.Store.Snapshot()); ttl == ctl.DefaultTTL {
		k.requestLimit(ctl.MaxTTL, rev)
	}
}

func (k *Keeper) requestLimit(ttl time.Duration, guard int64) {
	body := ctl.TTLLimit{TTL: ttl, Cluster: k.config.Cluster()}.Append(nil)
	k.config.Request(store.Mutation{Op: store.Set, Path: ctl.TTLLimitPath, Guard: guard, Body: body})
}

// onceUnlimited returns done for the creation of a long session. It lets the client wait while there is a limit.
func (k *Keeper) onceUnlimited(by *store.Envelope, id string, done func(int64, error)) func(int64, error) {
	return func(rev int64, err error) {
		if err != nil || !k.IsLimited() {
			done(rev, err)
			return
		}
		k.limit.openings = append(k.limit.openings, opening{id, rev, done, k.now, by != nil && by.Ticket.Seq > 0})
		k.LiftLimit()
	}
}

// answerOpenings grants time to the long sessions that wait, or gives them up.
func (k *Keeper) answerOpenings(limited bool) {
	waiting := k.limit.openings
	k.limit.openings = nil
	for _, o := range waiting {
		switch {
		case !limited:
			o.done(o.rev, nil)
		case k.now-o.since >= renewPatience:
			if !o.hasTicket {
				k.End(o.id, func(error) {})
			}
			o.done(0, errLimited)
		default:
			k.limit.openings = append(k.limit.openings, o)
		}
	}
	if len(k.limit.openings) > 0 {
		k.LiftLimit()
	}
}

// tickLimit deletes a limit that was lifted, as soon as that is safe.
func (k *Keeper) tickLimit() {
	ttl, rev := k.limitOf(k.config.Store.Snapshot())
	k.answerOpenings(ttl > 0)
	l := &k.limit.lifted
	switch {
	case ttl != ctl.MaxTTL:
		return
	case l.rev != rev:
		*l = lifted{rev, k.now, k.config.Applied()}
	}
	if (k.now-l.since >= Settled || k.config.AllHaveApplied(l.instance)) && k.isFirst(k.config.Voters()) {
		k.config.Request(store.Mutation{Op: store.Del, Path: ctl.TTLLimitPath, Guard: rev})
	}
}

// setLimit sets the limit if this node is the first of some voters, and nothing speaks against it.
func (k *Keeper) setLimit(tree *store.Snapshot, voters []string) {
	ttl, rev := k.limitOf(tree)
	switch {
	case ttl > 0 || len(voters) < 2 || !k.isFirst(voters) || !k.config.NeedsLimit():
		k.limit.quietSince = 0
	case k.limit.quietSince == 0 || k.limit.lifted.rev > 0 && k.now-k.limit.lifted.since < longPause:
		k.limit.quietSince = max(k.now, 1)
	case k.now-k.limit.quietSince >= limitPause:
		k.limit.quietSince = k.now
		if !k.hasLongLease(tree) && !hasLeaseAboveLimit(tree) {
			k.requestLimit(ctl.DefaultTTL, rev)
		}
	}
}

func (k *Keeper) isFirst(voters []string) bool { return len(voters) > 0 && voters[0] == k.config.ID }
