package etcd

import (
	"context"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/internal/memory"
)

// streamStallTimeout is how long a watcher may read nothing of a large event while others wait for its room. It is short,
// because the history moves on while those watchers wait.
const streamStallTimeout = time.Second

// A jsonStream limits the memory of the large messages of one stream with JSON. Each watcher has its own copies of an event.
//
// A message first has room for being encoded, and then the smaller room of its JSON. Encoding begins only when the earlier
// messages are written. So a client that does not read holds the JSON of one message, and no room that other calls need.
type jsonStream struct {
	http.ResponseWriter
	ctx       context.Context // of the HTTP request
	admission *admission

	unwritten atomic.Int64  // counts the messages that the handler has sent, and that are not yet written to the client
	written   chan struct{} // wakes the call
	encoded   chan func()   // releases the room for encoding the next message, if that is large
}

func (a *admission) newJSONStream(ctx context.Context, w http.ResponseWriter) *jsonStream {
	return &jsonStream{ResponseWriter: w, ctx: ctx, admission: a, written: make(chan struct{}, 1), encoded: make(chan func(), 1)}
}

// admit returns when the call may send its next message. The error is that of ctx.
func (s *jsonStream) admit(ctx context.Context, size int) error {
	if size > memory.LargeMessage {
		for s.unwritten.Load() > 0 {
			select {
			case <-s.written:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		pass, err := s.admission.encodingEvents.Enter(ctx, int64(size*jsonCopies))
		if err != nil {
			return err
		}
		stop := context.AfterFunc(s.ctx, pass.Release)
		s.encoded <- func() {
			stop()
			pass.Release()
		}
	}
	s.unwritten.Add(1)
	return nil
}

// Write is called by the gateway with the whole JSON of a message, and then with a delimiter.
func (s *jsonStream) Write(message []byte) (int, error) {
	select {
	case release := <-s.encoded:
		pass, err := s.admission.unreadEvents.Enter(s.ctx, int64(cap(message)))
		release()
		if err != nil {
			return 0, err
		}
		defer pass.Release()
		return s.writeInParts(message, pass)
	default:
		return s.ResponseWriter.Write(message)
	}
}

// writeInParts tells a slow client from a frozen one.
func (s *jsonStream) writeInParts(message []byte, pass *memory.Pass) (written int, err error) {
	for part := range slices.Chunk(message, memory.LargeMessage) {
		pass.OnStall(streamStallTimeout, memory.Evictor(s.ctx))
		n, err := s.ResponseWriter.Write(part)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// FlushError is called by the gateway once after each message.
func (s *jsonStream) FlushError() error {
	err := http.NewResponseController(s.ResponseWriter).Flush()
	s.unwritten.Add(-1)
	select {
	case s.written <- struct{}{}:
	default: // the call will wake anyway
	}
	return err
}

// Unwrap lets the handler enable full duplex.
func (s *jsonStream) Unwrap() http.ResponseWriter { return s.ResponseWriter }
