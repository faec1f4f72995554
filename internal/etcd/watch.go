package etcd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ha/doozerd/internal/etcd/etcdfile"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/internal/resume"
	"github.com/ha/doozerd/store"
)

// A watch is one of the watches on a stream. Its goroutine sends changes from history until it is up to date. From then on, the hub
// puts them into its queue.
type watch struct {
	stream   *watchStream
	id       int64
	interval interval
	request  *pb.WatchCreateRequest
	from     int64 // the first revision that the client wants
	ctx      context.Context
	cancel   context.CancelFunc
	notify   chan struct{}

	mu     sync.Mutex
	next   int64 // the first revision of which the client may not have everything
	queue  []*change
	size   int  // of the queue
	joined bool // the hub gives it each change
	lost   bool // changes are missing that are in no history
	busy   bool // it sends changes that are not in the queue any more
}

// isAllowed reports whether the client may read the keys of w now.
func (w *watch) isAllowed() bool {
	return w.stream.service.rightsOf(w.ctx).MayReadKeys(w.interval.from, w.interval.to)
}

// concerns reports whether c has an event that the client wants.
func (w *watch) concerns(c *change) bool {
	return slices.ContainsFunc(c.events, func(e *mvccpb.Event) bool { return w.interval.has(e.Kv.Key) })
}

// take puts c into the queue. It returns false if the queue is full.
func (w *watch) take(c *change) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.size += c.size; w.size > maxQueue && len(w.queue) > 0 {
		w.joined = false
		w.wake()
		return false
	}
	w.queue = append(w.queue, c)
	w.wake()
	return true
}

func (w *watch) lose() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.joined, w.lost = false, true
	w.wake()
}

func (w *watch) wake() {
	select {
	case w.notify <- struct{}{}:
	default:
	}
}

// run sends changes until the watch is cancelled, or until some are missing.
func (w *watch) run() {
	defer w.cancel()
	hub := w.stream.service.hub
	defer hub.leave(w)
	progress := time.NewTicker(progressInterval)
	defer progress.Stop()
	unknown := make(chan int64, 1)
	cancelCheck := w.stream.service.resumes.Check(resume.Implied(w.from), func(newest int64) { unknown <- newest })
	defer cancelCheck()
	for w.ctx.Err() == nil {
		changes, ok := w.pending()
		for i, c := range changes {
			w.send(c, c.revision+1, i+1 < len(changes))
		}
		switch {
		case !ok:
			w.stream.lose(w)
			return
		case len(changes) > 0:
			continue
		case !w.follows():
			if !w.catchUp() {
				w.stream.lose(w)
				return
			}
			continue
		}
		select {
		case <-w.ctx.Done():
		case <-w.notify:
		case newest := <-unknown:
			w.stream.fromAnotherCluster(w, newest)
			return
		case <-progress.C:
			if w.request.ProgressNotify {
				w.stream.reportProgress(w.id)
			}
		}
	}
}

// pending returns what is in the queue. It returns false if changes are missing.
func (w *watch) pending() ([]*change, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	changes := w.queue
	w.queue, w.size, w.busy = nil, 0, len(changes) > 0
	return changes, !w.lost
}

// sentUpTo notes that everything before next was sent. more says that the watch goes on with that now.
func (w *watch) sentUpTo(next int64, more bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.next, w.busy = max(w.next, next), more
}

func (w *watch) follows() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.joined
}

// catchUp sends changes from history, or joins the hub if there are none left. It returns false if history does not have them.
func (w *watch) catchUp() bool {
	s := w.stream.service
	w.mu.Lock()
	next := w.next
	w.joined, w.busy = true, true // the queue may be full again before join returns
	w.mu.Unlock()
	upTo, ok := s.hub.join(w, next)
	w.mu.Lock()
	w.joined, w.busy = w.joined && ok, !ok
	w.mu.Unlock()
	for !ok && next <= upTo && w.ctx.Err() == nil {
		events, after, err := s.store.Events(valueGlob, next, upTo, historyStep)
		if err != nil {
			return false
		}
		for t := range transactions(events) {
			if !slices.ContainsFunc(t, func(e store.Event) bool {
				key, _ := etcdfile.Key(e.Path[len(etcdfile.Dir):])
				return w.interval.has(key)
			}) {
				continue
			}
			last := t[len(t)-1].Rev
			before, now, err := around(s.store, last, int(last-t[0].Rev)+1)
			if err != nil {
				return false
			}
			w.send(changeOf(before, now, t), last+1, true)
		}
		next = after
		w.sentUpTo(next, next <= upTo)
	}
	return true
}

// send sends the events of c that the client wants. Then the client has everything before next.
func (w *watch) send(c *change, next int64, more bool) {
	if !w.isAllowed() { // c may be newer than the change that has taken the right away
		w.stream.end(rpctypes.ErrGRPCPermissionDenied)
		return
	}
	resp := &pb.WatchResponse{WatchId: w.id, Header: w.stream.service.header(c.revision)}
	for _, e := range c.events {
		filter := pb.WatchCreateRequest_NOPUT
		if e.Type == mvccpb.Event_DELETE {
			filter = pb.WatchCreateRequest_NODELETE
		}
		if c.revision < w.from || !w.interval.has(e.Kv.Key) || slices.Contains(w.request.Filters, filter) {
			continue
		}
		if !w.request.PrevKv {
			e = &mvccpb.Event{Type: e.Type, Kv: e.Kv}
		}
		resp.Events = append(resp.Events, e)
	}
	w.stream.sending.Lock()
	defer w.stream.sending.Unlock()
	if len(resp.Events) > 0 && w.ctx.Err() == nil {
		w.sendFragments(resp)
	}
	w.sentUpTo(next, more)
}

// sendFragments sends r, in fragments if it is large and the client accepts them. The caller holds stream.sending.
func (w *watch) sendFragments(r *pb.WatchResponse) {
	for w.request.Fragment {
		n := firstChunk(r.Events, func(e *mvccpb.Event) int { return sizeOfKeys(e.Kv, e.PrevKv) })
		if n == len(r.Events) {
			break
		}
		if w.stream.stream.Send(&pb.WatchResponse{Header: r.Header, WatchId: r.WatchId, Events: r.Events[:n], Fragment: true}) != nil {
			return
		}
		r.Events = r.Events[n:]
	}
	_ = w.stream.stream.Send(r) // after an error, the stream ends
}

// A watchStream has the watches that one client has created by one call.
type watchStream struct {
	service *service
	conn    *clientConn         // nil with JSON
	open    *semaphore.Weighted // for the watches of the connection
	end     context.CancelCauseFunc

	sending    sync.Mutex
	stream     pb.Watch_WatchServer
	halfClosed bool // the client sends no further request

	mu      sync.Mutex
	watches map[int64]*watch
	lastID  int64
}

// Watch serves the watches of one stream.
func (s *service) Watch(stream pb.Watch_WatchServer) error {
	conn, open := connOf(stream.Context()), semaphore.NewWeighted(MaxWatches)
	if conn != nil {
		open = conn.watches
	}
	ctx, end := context.WithCancelCause(stream.Context())
	ws := &watchStream{service: s, conn: conn, open: open, end: end, stream: stream, watches: map[int64]*watch{}, lastID: -1}
	defer func() {
		for _, w := range ws.watches {
			ws.release(w)
		}
	}()
	var running sync.WaitGroup
	defer running.Wait()
	defer end(nil)
	requests := make(chan *pb.WatchRequest)
	go ws.receive(ctx, requests)
	var retryProgress <-chan time.Time
	reportProgress := func() {
		if retryProgress = nil; ws.reportProgress(allWatches) {
			retryProgress = time.After(progressRetry)
		}
	}
	for {
		select {
		case r, ok := <-requests:
			if !ok {
				requests = nil
				ws.halfClose()
				continue
			}
			switch r := r.RequestUnion.(type) {
			case *pb.WatchRequest_CreateRequest:
				if w := ws.create(ctx, r.CreateRequest); w != nil {
					running.Go(w.run)
				}
			case *pb.WatchRequest_CancelRequest:
				ws.cancel(r.CancelRequest.WatchId, &pb.WatchResponse{})
			case *pb.WatchRequest_ProgressRequest:
				reportProgress()
			}
		case <-retryProgress:
			reportProgress()
		case <-ctx.Done():
			if err := context.Cause(ctx); status.Code(err) != codes.Unknown {
				return err
			}
			return nil
		}
	}
}

// receive passes requests on until the stream ends.
func (s *watchStream) receive(ctx context.Context, requests chan<- *pb.WatchRequest) {
	for {
		r, err := s.stream.Recv()
		if err == io.EOF { // a client that speaks JSON sends one request, and then only reads
			close(requests)
			return
		}
		if err != nil {
			s.end(err)
			return
		}
		select {
		case requests <- r:
		case <-ctx.Done():
			return
		}
	}
}

// halfClose notes that the client has sent its last request.
func (s *watchStream) halfClose() {
	s.sending.Lock()
	defer s.sending.Unlock()
	s.halfClosed = true
	s.closeIfIdle()
}

// closeIfIdle closes a stream on which nothing can happen any more. Patroni ignores that its watch was cancelled, and
// reads the keys again only when the stream closes. The caller holds s.sending.
func (s *watchStream) closeIfIdle() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.halfClosed && len(s.watches) == 0 {
		s.end(nil)
	}
}

func (s *watchStream) send(r *pb.WatchResponse) {
	s.sending.Lock()
	defer s.sending.Unlock()
	_ = s.stream.Send(r)
}

// create creates a watch, and tells the client. It returns nil if the request is invalid.
func (s *watchStream) create(ctx context.Context, r *pb.WatchCreateRequest) *watch {
	i := interval{r.Key, r.RangeEnd}
	if len(i.from) == 0 {
		i.from = []byte{0}
	}
	now := s.service.store.Snapshot().Rev()
	w := &watch{stream: s, interval: i, request: r, from: r.StartRevision, next: r.StartRevision, notify: make(chan struct{}, 1)}
	if w.from <= 0 {
		w.from, w.next = now+1, now+1
	}
	w.ctx, w.cancel = context.WithCancel(ctx)
	if reason := s.add(w); reason != "" {
		w.cancel()
		s.send(&pb.WatchResponse{Header: s.service.header(now), WatchId: -1, Created: true, Canceled: true, CancelReason: reason})
		return nil
	}
	s.send(&pb.WatchResponse{Header: s.service.header(now), WatchId: w.id, Created: true})
	if w.from > now {
		return w
	}
	// The first revision is that of a transaction, which has begun earlier.
	before, err := lastWhole(s.service.store, w.from-1)
	oldest, _ := compacted(s.service.store.Snapshot())
	switch {
	case err != nil:
		s.lose(w)
		return nil
	case w.from < oldest:
		s.tooLate(w.id, oldest)
		return nil
	}
	w.next = before + 1
	return w
}

// add gives w an id. It returns why that is impossible, or "".
func (s *watchStream) add(w *watch) (reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case !w.isAllowed():
		return rpctypes.ErrGRPCPermissionDenied.Error()
	case !w.interval.isKey() && !w.interval.isOpen() && string(w.interval.to) <= string(w.interval.from):
		return "etcdserver: mvcc: watcher range is empty"
	case w.request.WatchId == allWatches:
		return "doozerd: the watch id -1 is reserved"
	case max(len(w.interval.from), len(w.interval.to)) > store.MaxPath: // it would stay in memory, and no key is that long
		return status.Convert(errLongKey).Message()
	}
	if w.id = w.request.WatchId; w.id == 0 {
		for s.lastID++; s.watches[s.lastID] != nil; s.lastID++ {
		}
		w.id = s.lastID
	}
	if s.watches[w.id] != nil {
		return "etcdserver: mvcc: duplicate watch ID provided on the WatchStream"
	}
	if !s.open.TryAcquire(1) {
		return "doozerd: too many watches on one connection"
	}
	if !s.service.watchMemory.Take(w.cost()) {
		s.open.Release(1)
		return "doozerd: too many watches: those of all clients may take " + memory.Format(s.service.watchMemory.Limit) + " of memory"
	}
	s.watches[w.id] = w
	return ""
}

// release frees the room that add has taken for w.
func (s *watchStream) release(w *watch) {
	s.open.Release(1)
	s.service.watchMemory.Release(w.cost())
}

// cost returns about how much memory an idle watch takes, in bytes.
func (w *watch) cost() int64 {
	return int64(watchOverhead + 2*len(w.interval.from) + len(w.interval.to) + 4*len(w.request.Filters))
}

// cancel ends a watch with a last response.
func (s *watchStream) cancel(id int64, r *pb.WatchResponse) {
	s.sending.Lock() // a progress report that ignores the watch must follow r
	defer s.sending.Unlock()
	s.mu.Lock()
	w := s.watches[id]
	delete(s.watches, id)
	s.mu.Unlock()
	if w == nil {
		return
	}
	s.release(w)
	w.cancel()
	r.Header, r.WatchId, r.Canceled = s.service.headerNow(), id, true
	_ = s.stream.Send(r)
	s.closeIfIdle()
}

// errElsewhere makes etcd's client library go on with all watches of the stream at the next member.
var errElsewhere = status.Error(codes.Unavailable, "doozerd: this member does not have the changes since a watch began: try another one")

// lose ends a watch for which changes are missing in the history of this node. Another member may have them, because a node that was cut off
// copies the state of another one, without history. If the client comes back again and again, nobody has them.
func (s *watchStream) lose(w *watch) {
	now := s.service.store.Snapshot().Rev()
	w.mu.Lock()
	next := w.next
	w.mu.Unlock()
	if s.conn != nil && next/store.LeapSize == now/store.LeapSize && s.conn.elsewhere.Add(1)%maxElsewhere != 0 {
		s.end(errElsewhere)
		return
	}
	s.tooLate(w.id, now)
}

// tooLate ends a watch for which changes before a revision are missing. The client reads the present values, and watches from there.
func (s *watchStream) tooLate(id, revision int64) {
	s.cancel(id, &pb.WatchResponse{CompactRevision: revision, CancelReason: rpctypes.ErrCompacted.Error()})
}

// fromAnotherCluster ends a watch at a revision that this cluster never had. The protocol has no error for that, but every
// client handles a compaction: it reads the present values, and watches from there.
func (s *watchStream) fromAnotherCluster(w *watch, newest int64) {
	reason := fmt.Sprintf("%v: revision %d is from another cluster, this one is at %d", rpctypes.ErrCompacted, w.from, newest)
	s.cancel(w.id, &pb.WatchResponse{CompactRevision: newest, CancelReason: reason})
}
