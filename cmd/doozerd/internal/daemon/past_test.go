package daemon

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"os"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/internal/history"
	"github.com/ha/doozerd/internal/past"
	"github.com/ha/doozerd/internal/plan"
)

// pagePlan returns what the undo of the WebView would make of each file.
func pagePlan(t *testing.T, addr, query string) map[string]string {
	resp, err := http.Get("http://" + addr + "/_/undo?path=/a&" + query)
	assert.Equal(t, nil, err)
	defer resp.Body.Close()
	var preview struct {
		Changes []struct {
			Path  string
			After struct{ T string }
		}
	}
	assert.Equal(t, nil, json.NewDecoder(resp.Body).Decode(&preview), query, resp.Status)
	planned := map[string]string{}
	for _, c := range preview.Changes {
		planned[c.Path] = c.After.T
	}
	return planned
}

// After random writes and restarts, with a history that is far too short, doozer and the WebView plan the same undo for
// each rev and time, and it leads to the state of a model.
func TestUndoReachesBackAcrossRestarts(t *testing.T) {
	t.Parallel()
	type state struct {
		at    []past.Moment
		files [3]string // "" if it is missing
	}
	c := durableConfig(t)
	l, err := net.Listen("tcp", "127.0.0.49:0")
	assert.Equal(t, nil, err)
	c.Web, c.Hist, c.WriteTimeout = l.Addr().String(), 20, time.Hour
	l.Close()
	r := rand.New(rand.NewPCG(1, 2))
	var model []state
	var now state
	write := func(cl *client.Client) {
		i := r.IntN(len(now.files))
		txn := cl.Txn()
		if now.files[i] = []string{"", "same", fmt.Sprint(len(model))}[r.IntN(3)]; now.files[i] == "" {
			txn.Del(fmt.Sprint("/a/", i), client.Clobber)
		} else {
			txn.Set(fmt.Sprint("/a/", i), client.Clobber, []byte(now.files[i]))
		}
		for k := range 1 + r.IntN(12) {
			txn.Set(fmt.Sprint("/neighbour/", k), client.Clobber, nil)
		}
		_, err := txn.Commit(t.Context())
		assert.Equal(t, nil, err)
		last, err := cl.File(t.Context(), "/neighbour/0", client.Now)
		assert.Equal(t, nil, err)
		if n := len(model); n > 0 && !model[n-1].at[1].Time.Before(last.Time) { // the same millisecond means the later state
			model[n-1].at = model[n-1].at[:1]
		}
		now.at = []past.Moment{{Rev: last.Rev}, {Time: last.Time}}
		model = append(model, now)
	}
	check := func(cl *client.Client) {
		for _, then := range model {
			want := map[string]string{}
			for i, text := range then.files {
				if text != now.files[i] {
					want[fmt.Sprint("/a/", i)] = text
				}
			}
			for _, at := range then.at {
				d, err := history.Server{Client: cl}.Since(t.Context(), past.Selection{Path: "/a"}, at)
				assert.Equal(t, nil, err, at)
				planned := map[string]string{}
				for _, change := range plan.Undo(d.Past, d.Now) {
					planned[change.Path] = ""
					if change.Want != nil {
						planned[change.Path] = string(change.Want.Body)
					}
				}
				query := "since=" + url.QueryEscape(at.Time.Format(time.RFC3339Nano))
				if at.Rev > 0 {
					query = fmt.Sprint("rev=", at.Rev)
				}
				assert.Equal(t, want, planned, at)
				assert.Equal(t, want, pagePlan(t, c.Web, query), at)
			}
		}
	}
	for run := range 3 {
		c.Name = withDaemon(t, c, func(cl *client.Client) {
			for range 8 {
				write(cl)
			}
			if run > 0 {
				check(cl)
			}
		})
	}
}

// A segment that begins after a restart has the id of that epoch, which clients do not see as that of their cluster.
func TestJournalOfALaterEpochIsNotForeign(t *testing.T) {
	t.Parallel()
	c := durableConfig(t)
	c.JournalMaxSize, c.WriteTimeout = 1<<20, time.Hour
	c.Name = withDaemon(t, c, appendTo(t, ""))
	withDaemon(t, c, func(cl *client.Client) {
		first, err := os.Stat(c.Journal)
		assert.Equal(t, nil, err)
		for now := first; err != nil || os.SameFile(first, now); now, err = os.Stat(c.Journal) {
			_, err := cl.Set(t.Context(), "/filler", client.Clobber, make([]byte, 16<<10))
			assert.Equal(t, nil, err)
		}
		_, err = history.WithJournal(cl, c.Journal, true).Since(t.Context(), past.Selection{Path: "/never"}, past.Moment{})
		refusal, _ := errors.AsType[*past.Refusal](err)
		rev, _ := cl.Rev(t.Context())
		assert.T(t, refusal != nil && refusal.Edge.Rev <= rev, err)
	})
}
