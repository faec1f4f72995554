package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"
)

func thisCluster() string { return "this" }

// The id of an event is a number. For a reader that reconnects with the last id, a message
// without data follows that sets the id to the position. The reader does not see it.
func TestEventIDs(t *testing.T) {
	v := viewOf(t, Config{Node: newTree(t, 10, "/a", "1"), ClusterID: thisCluster})
	const event = "id: 1\nevent: set\ndata: {\"rev\":1,\"op\":\"set\",\"path\":\"/a\",\"value\":\"1\"}\n\n"
	for accept, want := range map[string]string{
		"*/*":                         ": here\nid: 0\n\n" + event,
		"text/event-stream":           ": here\nid: 0@this\n\n" + event + "id: 1@this\n\n",
		"text/html,text/event-stream": ": here\nid: 0@this\n\n" + event + "id: 1@this\n\n",
	} {
		got := make([]byte, len(want))
		_, err := io.ReadFull(openStream(t, v, "/events?rev=1", "Accept", accept), got)
		assert.Equal(t, []any{want, nil}, []any{string(got), err}, accept)
	}
}

func TestEventsResumeAtPosition(t *testing.T) {
	v := viewOf(t, Config{Node: newTree(t, 10, slices.Repeat([]string{"/a", "x"}, 5)...), ClusterID: thisCluster})
	assert.Equal(t, "4", next(t, openStream(t, v, "/events", "Last-Event-ID", "3@this")).id)
	for last, missed := range map[string]int{"3@that": 4, "0@that": 1, "99@that": 100} {
		r := openStream(t, v, "/events", "Last-Event-ID", last)
		wantTooLate(t, r, fmt.Sprintf(`{"rev":%d,"oldest":1,"cluster":"this"}`, missed))
	}
	for _, bad := range []string{"x", "@this", "3 @this"} {
		assert.Equal(t, http.StatusBadRequest, get(v, "/events", "Last-Event-ID", bad).Code, bad)
	}
}

// Clients of older releases send only a number. If it is newer than the newest rev of an
// up-to-date node, it comes from another cluster. A node without a majority cannot tell.
func TestEventsAfterFutureRev(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cut atomic.Bool
		cut.Store(true)
		v := viewOf(t, Config{Node: newTree(t, 10, "/a", "1"), ClusterID: thisCluster, Ready: func(context.Context) error {
			if cut.Load() {
				return errors.New("cut off")
			}
			return nil
		}})
		resumed := openPipe(t, v, "/events", "Last-Event-ID", "70")
		waiting := openPipe(t, v, "/events?rev=71") // asked for a later rev, so it waits
		pass(3*heartbeatInterval + time.Second)
		assert.Equal(t, strings.Repeat(": here\nid: 70\n\n", 4), resumed.text())
		cut.Store(false)
		pass(heartbeatInterval)
		contains(t, resumed.text(), `data: {"rev":71,"oldest":1,"cluster":"this"}`)
		assert.Equal(t, strings.Repeat(": here\nid: 70\n\n", 5), waiting.text())
	})
}

// A script may resume with the parameter rev. It is told at once, before the new cluster can pass its rev.
func TestEventsFromRevOfAnotherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := viewOf(t, Config{Node: newTree(t, 10, "/a", "1"), ClusterID: thisCluster})
		byParameter, byHeader := openPipe(t, v, "/events?rev=500"), openPipe(t, v, "/events", "Last-Event-ID", "2")
		synctest.Wait()
		contains(t, byParameter.text(), `data: {"rev":500,"oldest":1,"cluster":"this"}`)
		contains(t, byHeader.text(), `data: {"rev":3,"oldest":1,"cluster":"this"}`)
	})
}

// A page that has continued with a new cluster reconnects to that one, although its URL
// still names the old one.
func TestPageReconnectsToNewCluster(t *testing.T) {
	tr := newTree(t, 100, "/a", "1", "/a", "2")
	v := viewOf(t, Config{Node: tr, ClusterID: thisCluster})
	const url = "/_/stream?cluster=that&rev=50"
	hello := next(t, openStream(t, v, url, "Last-Event-ID", "60@that"))
	assert.Equal(t, "2@this", hello.id)
	tr.set("/b", "3")
	r := openStream(t, v, url, "Last-Event-ID", hello.id)
	assert.Equal(t, "hello", next(t, r).event)
	m := next(t, r)
	var f frame
	assert.Equal(t, nil, json.Unmarshal([]byte(m.data), &f))
	assert.Equal(t, []any{int64(2), int64(3), "3@this"}, []any{f.From, f.To, m.id})
}
