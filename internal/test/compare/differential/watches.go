package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/ha/doozerd/internal/test/e2e"
)

// A watchStream collects the events of its watches. How they are grouped into responses depends on timing, but no revision may be
// split, and no report of progress may overtake an event.
type watchStream struct {
	conn      *grpc.ClientConn
	stream    pb.Watch_WatchClient
	offset    int64
	responses chan *pb.WatchResponse
	err       error // why responses was closed

	events   map[int64][]*mvccpb.Event // by watch, since they were last compared
	complete map[int64]int64           // by watch: the revision up to which it must get no more events
}

const (
	// maxUnread is more than arrives between two comparisons, so that the stream is never a slow reader.
	maxUnread = 1 << 14

	// progressRetry is needed because a server ignores a request for progress while a watch catches up.
	progressRetry = 20 * time.Millisecond
)

func openWatchStream(ctx context.Context, conn *grpc.ClientConn, offset int64) (*watchStream, error) {
	stream, err := pb.NewWatchClient(conn).Watch(ctx)
	if err != nil {
		return nil, err
	}
	w := &watchStream{
		conn: conn, stream: stream, offset: offset, responses: make(chan *pb.WatchResponse, maxUnread),
		events: map[int64][]*mvccpb.Event{}, complete: map[int64]int64{},
	}
	go func() {
		defer close(w.responses)
		for {
			var r *pb.WatchResponse
			if r, w.err = stream.Recv(); w.err != nil {
				return
			}
			shift(r, -offset)
			w.responses <- r
		}
	}()
	return w, nil
}

var errSilent = errors.New("no response on the watch stream")

// await collects events until a response without events is wanted.
func (w *watchStream) await(timeout time.Duration, wanted func(*pb.WatchResponse) bool) (*pb.WatchResponse, error) {
	for expired := time.After(timeout); ; {
		select {
		case <-expired:
			return nil, errSilent
		case r, open := <-w.responses:
			switch {
			case !open:
				return nil, w.err
			case len(r.Events) > 0:
				if err := w.collect(r); err != nil {
					return nil, err
				}
			case wanted(r):
				return r, nil
			case !isProgress(r):
				return nil, fmt.Errorf("unexpected on the watch stream: %v", r)
			}
		}
	}
}

func isProgress(r *pb.WatchResponse) bool { return !r.Created && !r.Canceled }
func isCanceled(r *pb.WatchResponse) bool { return r.Canceled }

func (w *watchStream) collect(r *pb.WatchResponse) error {
	complete, exists := w.complete[r.WatchId]
	first, last := r.Events[0].Kv.GetModRevision(), r.Events[len(r.Events)-1].Kv.GetModRevision()
	switch {
	case !exists:
		return fmt.Errorf("events for a watch that does not exist: %v", r)
	case first <= complete:
		return fmt.Errorf("events after revision %d was complete: %v", complete, r)
	case last > revisionOf(r):
		return fmt.Errorf("events that are newer than their header: %v", r)
	}
	w.events[r.WatchId], w.complete[r.WatchId] = append(w.events[r.WatchId], r.Events...), last
	return nil
}

func (w *watchStream) create(r *pb.WatchCreateRequest) (*pb.WatchResponse, error) {
	// A watch starts at the revision of its node. A linearizable read makes that the newest one.
	ctx, cancel := context.WithTimeout(w.stream.Context(), e2e.Patience)
	defer cancel()
	if _, err := pb.NewKVClient(w.conn).Range(ctx, &pb.RangeRequest{Key: []byte(noEnd)}); err != nil {
		return nil, err
	}
	r = proto.CloneOf(r)
	shift(r, w.offset)
	w.send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}})
	created, err := w.await(e2e.Patience, func(r *pb.WatchResponse) bool { return r.Created })
	if err == nil && !created.Canceled {
		w.complete[created.WatchId] = 0
	}
	return created, err
}

func (w *watchStream) cancel(r *pb.WatchCancelRequest) (*pb.WatchResponse, error) {
	delete(w.complete, r.WatchId)
	w.send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: r}})
	return w.await(e2e.Patience, isCanceled)
}

// send ignores errors: await returns their cause.
func (w *watchStream) send(r *pb.WatchRequest) { _ = w.stream.Send(r) }

// catchUp returns when the server has said that all watches have their events up to a revision.
func (w *watchStream) catchUp(revision int64) (progress *pb.WatchResponse, err error) {
	for range e2e.Patience / progressRetry {
		w.send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}})
		progress, err = w.await(progressRetry, func(r *pb.WatchResponse) bool { return isProgress(r) && revisionOf(r) >= revision })
		if !errors.Is(err, errSilent) {
			break
		}
	}
	for id := range w.complete {
		w.complete[id] = revision
	}
	return progress, err
}

// watchCompacted returns the response that cancels a watch of a compacted revision. It has a stream of its own, because etcd reports no
// more progress on a stream with such a watch.
func (s *store) watchCompacted(ctx context.Context, r *pb.WatchCreateRequest) (*pb.WatchResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	w, err := openWatchStream(ctx, s.node, s.offset)
	if err != nil {
		return nil, err
	}
	if created, err := w.create(r); err != nil || created.Canceled {
		return created, err
	}
	canceled, err := w.await(e2e.Patience, isCanceled)
	if err == nil {
		canceled.Header, canceled.Events = nil, w.events[canceled.WatchId] // etcd's header has no revision here
	}
	return canceled, err
}
