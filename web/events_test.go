package web

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/store"
)

// wantTooLate reads the last event of a stream, whose reader has missed some.
func wantTooLate(t *testing.T, r *bufio.Reader, data string) {
	t.Helper()
	assert.Equal(t, message{"", "too-late", data}, next(t, r))
	_, err := r.ReadByte()
	assert.T(t, errors.Is(err, io.EOF), err)
}

// A script that waits for rare events gets them, although the rev at which it started has left history.
func TestEventsOfRarelyChangedFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTree(t, 10, "/a", "1")
		v := viewOf(t, Config{Node: tr})
		w := openPipe(t, v, "/events?glob=/a&rev=2")
		for k := range 50 {
			tr.set("/b", fmt.Sprint(k))
		}
		pass(heartbeatInterval + time.Second)
		assert.Equal(t, ": here\nid: 1\n\n: here\nid: 51\n\n", w.text()[strings.Index(w.text(), ":"):])
		tr.set("/a", "2")
		synctest.Wait()
		contains(t, w.text(), "id: 52\nevent: set\n")
	})
}

func TestEvents(t *testing.T) {
	tr := newTree(t, 100, "/a", "1", "/b", "\xff\x00")
	tr.del("/a")
	tr.store.Apply(store.Mutation{Op: store.Set, Path: "/b/c", Guard: -1}.Append(nil))
	v := viewOf(t, Config{Node: tr})
	r := openStream(t, v, "/events?rev=1")
	for _, want := range []message{
		{"1", "set", `{"rev":1,"op":"set","path":"/a","value":"1"}`},
		{"2", "set", `{"rev":2,"op":"set","path":"/b","base64":"/wA="}`},
		{"3", "del", `{"rev":3,"op":"del","path":"/a"}`},
		{"4", "set", `{"rev":4,"op":"set","path":"/ctl/err","value":"not a directory","error":"not a directory"}`},
	} {
		assert.Equal(t, want, next(t, r))
	}
	tr.set("/empty", "")
	assert.Equal(t, `{"rev":5,"op":"set","path":"/empty","value":""}`, next(t, r).data)
	assert.Equal(t, "3", next(t, openStream(t, v, "/events?rev=9", "Last-Event-ID", "2")).id)
	assert.Equal(t, "2", next(t, openStream(t, v, "/events?rev=1&glob=/b")).id)
	for _, bad := range []string{"glob=[", "rev=x"} {
		assert.Equal(t, http.StatusBadRequest, get(v, "/events?"+bad).Code)
	}
}

// An EventSource reconnects by itself, with the last id that it has received.
func TestEventSourceContinuesAfterTooLate(t *testing.T) {
	tr := newTree(t, 2, slices.Repeat([]string{"/a", "x"}, 5)...)
	v := viewOf(t, Config{Node: tr, ClusterID: thisCluster})
	wantTooLate(t, openStream(t, v, "/events?rev=1"), `{"rev":1,"oldest":4}`)
	const accept = "text/event-stream"
	late := next(t, openStream(t, v, "/events", "Accept", accept, "Last-Event-ID", "1@that"))
	assert.Equal(t, "too-late", late.event)
	r := openStream(t, v, "/events", "Accept", accept, "Last-Event-ID", late.id)
	tr.set("/a", "y")
	assert.Equal(t, `{"rev":6,"op":"set","path":"/a","value":"y"}`, next(t, r).data)
}

// An EventSource gives up after any status other than 200.
func TestEventSourceRetriesAtStreamLimit(t *testing.T) {
	v := viewOf(t, Config{Node: newTree(t, 10), MaxStreams: 1})
	r := openStream(t, v, "/events")
	_, err := r.ReadByte()
	assert.Equal(t, nil, err)
	w := get(v, "/events", "Accept", "text/event-stream")
	assert.Equal(t, http.StatusOK, w.Code)
	contains(t, w.Body.String(), "\nretry: 1000\n\n")
	assert.Equal(t, http.StatusServiceUnavailable, get(v, "/events").Code)
}

func TestEventSourceLeavesNodeWithoutQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr, members := newTree(t, 10, "/a", "1"), new(unstableCluster)
		v := viewOf(t, Config{Node: tr, Members: members, ClusterID: thisCluster})
		go func() {
			synctest.Wait()
			tr.set("/b", "1")
			members.cut.Store(true)
		}()
		for range 2 { // it may reconnect to the same node
			w := deadlineRecorder{httptest.NewRecorder()}
			r := httptest.NewRequest(http.MethodGet, "http://localhost/events?glob=/a", nil)
			r.Header.Set("Accept", eventStream)
			v.ServeHTTP(w, r)
			contains(t, w.Body.String(), ": this node has no quorum, so changes may be missing\nid: 2@")
		}
	})
}

// A deadlineRecorder records a stream that ends by itself.
type deadlineRecorder struct{ *httptest.ResponseRecorder }

func (deadlineRecorder) SetWriteDeadline(time.Time) error { return nil }

func TestEventsTellOtherReadersOfLostQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr, members := newTree(t, 10, "/a", "1"), new(unstableCluster)
		w := openPipe(t, viewOf(t, Config{Node: tr, Members: members}), "/events")
		members.cut.Store(true)
		pass(heartbeatInterval + time.Second)
		members.cut.Store(false)
		pass(heartbeatInterval)
		const beat, warning = ": here\nid: 1\n\n", ": here\n: this node has no quorum, so changes may be missing\nid: 1\n\n"
		contains(t, w.text(), beat+warning+warning+": this node has a quorum again\n\n"+beat)
	})
}

func TestEventsHaveNoLineEndOfUnicode(t *testing.T) {
	r := openStream(t, viewOf(t, Config{Node: newTree(t, 10, "/a", "Å\u0085\u2028\x1c")}), "/events?rev=1")
	m := next(t, r)
	for m.event != "set" {
		m = next(t, r)
	}
	contains(t, m.data, `"Å\u0085\u2028\u001c"`)
}

func TestEventsHaveWholeLargeValues(t *testing.T) {
	text, binary := "a"+strings.Repeat("€\u0085\"😀\x00", valuePart), strings.Repeat("\xff", 2*valuePart+1)
	stream := openStream(t, viewOf(t, Config{Node: newTree(t, 10, "/a", text, "/b", binary)}), "/events?rev=1")
	for _, want := range []string{text, binary} {
		var line struct {
			Value  string
			Base64 []byte
		}
		assert.Equal(t, nil, json.Unmarshal([]byte(next(t, stream).data), &line))
		assert.T(t, line.Value+string(line.Base64) == want)
	}
}
