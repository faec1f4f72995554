package etcd

import (
	"maps"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// A progress report tells the client that it has all events up to a revision. The client resumes after that revision,
// and Kubernetes serves lists on its strength. So a report must not overtake an event. It must not fall behind either,
// or the client would get old events after it reconnects.

// allWatches is the id of a report that applies to every watch of its stream.
const allWatches = -1

// position returns a revision up to which w has sent everything, and the lowest one that a report may have. passed is
// the result of an earlier call of [hub.passed].
func (w *watch) position(passed int64) (sent, lowest int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	sent = w.next - 1
	if w.joined && !w.busy && len(w.queue) == 0 {
		sent = passed
	}
	return sent, max(w.next, w.from) - 1
}

// reportProgress sends a report for one watch or for allWatches, if one revision is right for each. Otherwise it
// reports whether a later attempt will succeed soon: it will not if a watch starts in the future.
func (s *watchStream) reportProgress(id int64) (retry bool) {
	s.sending.Lock() // no watch sends an event or ends meanwhile
	defer s.sending.Unlock()
	passed := s.service.hub.passed()
	revision, lowest := passed, int64(0)
	watches := s.named(id)
	for _, w := range watches {
		sent, low := w.position(passed)
		revision, lowest = min(revision, sent), max(lowest, low)
	}
	if revision < lowest {
		return lowest <= s.service.store.Snapshot().Rev()
	}
	if id == allWatches || len(watches) > 0 {
		_ = s.stream.Send(&pb.WatchResponse{Header: s.service.header(revision), WatchId: id})
	}
	return false
}

// named returns the watches to which a report with this id applies.
func (s *watchStream) named(id int64) []*watch {
	s.mu.Lock()
	defer s.mu.Unlock()
	if id == allWatches {
		return slices.Collect(maps.Values(s.watches))
	}
	if w := s.watches[id]; w != nil {
		return []*watch{w}
	}
	return nil
}
