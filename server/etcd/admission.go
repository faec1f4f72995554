package etcd

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"runtime"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/internal/wire/recipepb"
)

const (
	// jsonCopies is about how often the gateway has an answer in memory.
	jsonCopies = 4

	// arrivalTimeout is how long a write of unknown size keeps others waiting.
	arrivalTimeout = time.Second
)

// An admission limits the memory of the requests and large answers of all connections.
type admission struct {
	requests, answers *memory.Gate
	answerShare       int64 // bytes; 0 if there is no limit
	maxRequest        int64
	maxJSONAnswer     int64
	decoding          *memory.Gate // of large requests with JSON

	encodingEvents, unreadEvents *memory.Gate // see jsonStream
}

// An exchange is an HTTP request in progress.
type exchange struct {
	ctx    context.Context
	stream *jsonStream // set instead of ctx if the call returns a stream of answers
}

type exchangeKey struct{}

func newAdmission(c *Config) *admission {
	m := memory.Total(c.Memory)
	return &admission{
		requests: memory.NewGate(m.Requests()), answers: memory.NewSharedGate(m.EtcdAnswers()),
		answerShare: m.EtcdAnswers(), maxRequest: int64(c.maxRequest()), maxJSONAnswer: memory.AtMost(m.EtcdAnswers()/2, maxJSONAnswer),
		decoding: memory.NewGate(memory.JSONAtOnce),

		encodingEvents: memory.NewGate(m.EncodingEvents()), unreadEvents: memory.NewGate(m.UnreadEvents()),
	}
}

func hasValues(request any) bool {
	switch request.(type) {
	case *pb.PutRequest, *pb.TxnRequest, *recipepb.TermRequest, *recipepb.QueueRequest:
		return true
	}
	return false
}

// admitWrite waits for room for the largest request, because gRPC does not tell the size before it has read all.
func (a *admission) admitWrite(ctx context.Context) (*memory.Pass, error) {
	pass, err := a.requests.Enter(ctx, a.maxRequest)
	if err != nil {
		return nil, status.FromContextError(err).Err()
	}
	pass.OnStall(arrivalTimeout, pass.Release)
	return pass, nil
}

// admitAnswer waits for room for a large answer: see call.reserveAnswer. conn is nil with JSON.
func (a *admission) admitAnswer(ctx context.Context, conn *clientConn, size, more int) (*memory.Pass, error) {
	if conn == nil && a.answers != nil {
		switch e, ok := exchangeOf(ctx); {
		case !ok, e.stream != nil: // the messages of the call are small, or its stream reserves for them
			return nil, nil
		case int64(size) > a.maxJSONAnswer:
			return nil, status.Errorf(codes.ResourceExhausted,
				"doozerd: this node has memory for %s in an answer with JSON: ask for fewer keys at once, or use gRPC", memory.Format(a.maxJSONAnswer))
		}
		size *= jsonCopies
	}
	pass, err := a.answers.Enter(ctx, int64(size+more))
	return pass, status.FromContextError(err).Err()
}

// collectBefore runs the garbage collector before an answer that exceeds the share of all answers is encoded. Such answers pass
// the gate one at a time, but faster than a concurrent collection frees their buffers, so the heap would grow by several of them.
func (a *admission) collectBefore(size int) {
	if a.answerShare > 0 && int64(size) > a.answerShare {
		runtime.GC()
	}
}

// keepUntilWritten releases the room of an answer when the client has it, or has kept others waiting for too long.
func (a *admission) keepUntilWritten(ctx context.Context, conn *clientConn, pass *memory.Pass, size int) {
	if conn != nil {
		pass.OnStall(memory.StallTimeout, conn.cut)
		conn.keepUntilWritten(pass, size)
	} else if e, ok := exchangeOf(ctx); ok {
		pass.OnStall(memory.StallTimeout, memory.Evictor(e.ctx))
		context.AfterFunc(e.ctx, pass.Release)
	} else {
		pass.Release()
	}
}

// serveExchange serves a request whose call must find e.
func serveExchange(h http.Handler, w http.ResponseWriter, r *http.Request, e exchange) {
	h.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), exchangeKey{}, e)))
}

// serveStream serves a request that has a stream of answers.
func (a *admission) serveStream(h http.Handler, w http.ResponseWriter, r *http.Request) {
	stream := a.newJSONStream(r.Context(), w)
	serveExchange(h, stream, r, exchange{stream: stream})
}

func exchangeOf(ctx context.Context) (exchange, bool) {
	e, ok := ctx.Value(exchangeKey{}).(exchange)
	return e, ok
}

// handler limits the large calls that h serves at once.
func (a *admission) handler(h http.Handler) http.Handler {
	return memory.Evictable(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if hasRequestStream(r) { // see maxStreamedJSON
			a.serveStream(h, w, r)
			return
		}
		if !strings.HasPrefix(r.URL.Path, "/v3/kv/") {
			a.serveOther(h, w, r)
			return
		}
		pass, err := a.requests.EnterHTTP(r, a.maxRequest)
		if err != nil {
			return // the client is gone
		}
		defer pass.Release()
		decoding := a.decoding.EnterWithBody(r)
		defer decoding.Release()
		serveExchange(h, w, r, exchange{ctx: r.Context()})
	}))
}

// serveOther serves a call outside the KV service. Such a call may last for ever, so it keeps others waiting only briefly.
func (a *admission) serveOther(h http.Handler, w http.ResponseWriter, r *http.Request) {
	size := r.ContentLength
	if size < 0 { // the grant of a lease must not wait only because its length is unknown
		body := bufio.NewReaderSize(r.Body, memory.LargeMessage+1)
		r.Body = io.NopCloser(body)
		if _, err := body.Peek(body.Size()); err == nil { // MaxBytesReader repeats an error for the decoder
			size = a.maxRequest
		}
	}
	if size > memory.LargeMessage {
		pass, err := a.requests.Enter(r.Context(), min(size, a.maxRequest))
		if err != nil {
			return // the client is gone
		}
		defer pass.Release()
		pass.OnStall(arrivalTimeout, pass.Release)
	}
	decoding := a.decoding.EnterWithBody(r)
	defer decoding.Release()
	switch r.URL.Path {
	case "/v3/lease/leases", "/v3/lease/timetolive", "/v3/election/leader": // their answers can be large
		serveExchange(h, w, r, exchange{ctx: r.Context()})
	case "/v3/election/observe":
		a.serveStream(h, w, r)
	default:
		h.ServeHTTP(w, r)
	}
}
