package web

import (
	"context"
	"net/http"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/store"
)

// endSession ends the session or the lease whose file is at Path. Like doozer unlock, it only sets a mark, so that the
// locks stay until their holder has stopped.
func (v *View) endSession(r *http.Request, e *editRequest) (int, editAnswer) {
	snap := v.history.Snapshot()
	if rev, _ := snap.Stat(e.Path); !isOfHolder(e.Path) || rev <= store.Missing {
		return http.StatusConflict, editAnswer{Error: "there is no such session"}
	}
	if isLeaseOfData(snap, e.Path) { // nobody has to stop first, and its ttl may be days
		return v.propose(r.Context(), store.Mutation{Op: store.Del, Path: e.Path, Guard: store.Clobber})
	}
	return v.await(r.Context(), func(ctx context.Context, done func(store.Event, error)) error {
		v.writer.MarkSession(ctx, base(e.Path), func(err error) { done(store.Event{Rev: v.history.Rev()}, err) })
		return nil
	})
}

// endsWithin returns how long the session or the lease whose file is at p lasts after endSession, unless a node fails
// meanwhile. It is 0 for any other path.
func endsWithin(snap *store.Snapshot, p string) time.Duration {
	f, _ := snap.File(p) // a directory is no session
	if !isOfHolder(p) || f.Rev <= store.Missing || isLeaseOfData(snap, p) {
		return 0
	}
	if lease, ok := keyspace.ParseLease(p, f.Body); ok {
		return time.Duration(lease.TTL)*time.Second + lease.Margin()
	}
	ttl := ctl.ParseSession(f.Body).TTL
	return ttl + ttl/5
}

// isLeaseOfData reports whether p is the file of a long lease without a key of a running program.
func isLeaseOfData(snap *store.Snapshot, p string) bool {
	f, _ := snap.File(p) // a directory is no lease
	lease, ok := keyspace.ParseLease(f.Path, f.Body)
	if !ok || snap.Keys() == nil {
		return false
	}
	for k := range snap.Keys().LeaseKeys(lease.ID) {
		if !lease.IsForData(k.Key) {
			return false
		}
	}
	return lease.TTL > keyspace.ShortTTL
}
