package store

// An overflow extends history around a transaction with more changes than a native client can make, such as a delete of
// all keys. That may push its own first revs out of the ring, together with those that a watcher was about to read. The
// overflow has the versions from before it to the present, until as many revs have followed as it had, or until they take
// too much memory. Readers may keep an overflow: the writer makes a new one.
//
// The deleted files need no share of their own: they have counted towards the size of the tree.
type overflow struct {
	versions []*version // of consecutive revs
	until    int64      // the rev after which it is dropped
	added    int64      // about the memory of what was written since it began
}

// maxSmallTransaction is the number of changes when a full session ends.
const maxSmallTransaction = MaxSessionFiles + 1

// extendOverflow is called before the versions of a enter the ring.
func (h *history) extendOverflow(a *addition) {
	old, isLarge := h.overflow.Load(), a.transaction && len(a.versions) > maxSmallTransaction
	if old == nil && !isLarge {
		return
	}
	var o overflow
	if old != nil {
		o = *old
		for _, v := range a.versions {
			if !isLarge || v.event.Op == Set {
				o.added += v.garbage + int64(len(v.event.Body))
			}
		}
	}
	rev, limit := a.last().snapshot.rev, min(h.garbage.limit, maxOldValues)
	switch {
	case !isLarge && (rev > o.until || o.added > limit):
		h.overflow.Store(nil)
		return
	case isLarge && (old == nil || o.added > limit/2):
		o = overflow{versions: h.inRing()}
	}
	if o.versions = append(o.versions, a.versions...); isLarge {
		o.until = max(o.until, rev+int64(len(a.versions)))
	}
	h.overflow.Store(new(o))
}

// inRing returns the versions of the ring, the oldest first.
func (h *history) inRing() (versions []*version) {
	for rev := h.oldestRev(); rev <= h.newest.Load().snapshot.rev; rev++ {
		versions = append(versions, h.slot(rev).Load())
	}
	return versions
}

// inOverflow returns the version of rev, or nil.
func (h *history) inOverflow(rev int64) *version {
	if o := h.overflow.Load(); o != nil && rev <= h.newest.Load().snapshot.rev {
		if i := rev - o.versions[0].snapshot.rev; 0 <= i && i < int64(len(o.versions)) {
			return o.versions[i]
		}
	}
	return nil
}
