package daemon

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/segments"
	"github.com/ha/doozerd/internal/past"
	"github.com/ha/doozerd/internal/sys/logbuf"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/internal/wire"
)

// seenBy returns the id of the cluster and the rev of /a.
func seenBy(t *testing.T, cl *client.Client) string {
	id, _, err := cl.Get(t.Context(), wire.ClusterPath, client.Now)
	assert.Equal(t, nil, err)
	_, rev, err := cl.Get(t.Context(), "/a", client.Now)
	assert.Equal(t, nil, err)
	return fmt.Sprint(string(id), " ", rev)
}

// A backup may be older than what clients have seen, although the mark beside it has an identity.
func TestRestartChangesNothingButABackupDoes(t *testing.T) {
	t.Parallel()
	c := durableConfig(t)
	var before string
	withDaemon(t, c, func(cl *client.Client) {
		appendTo(t, "")(cl)
		before = seenBy(t, cl)
	})
	withDaemon(t, c, func(cl *client.Client) { assert.Equal(t, before, seenBy(t, cl)) })

	content, err := os.ReadFile(c.Journal)
	assert.Equal(t, nil, err)
	loaded, err := journal.Load(bytes.NewReader(content), journal.Latest, journal.LoadConfig{})
	assert.Equal(t, nil, err)
	var backup bytes.Buffer
	header := loaded.Header
	header.Cluster = loaded.Identity
	assert.Equal(t, nil, journal.WriteBackup(&backup, header, loaded.Tree.Snapshot()))
	assert.Equal(t, nil, os.WriteFile(c.Journal, backup.Bytes(), 0o600))
	withDaemon(t, c, func(cl *client.Client) {
		assert.NotEqual(t, before, seenBy(t, cl))
		appendTo(t, "x")(cl)
	})
}

func TestOnlyDiskIsDamaged(t *testing.T) {
	t.Parallel()
	c := durableConfig(t)
	c.Name = withDaemon(t, c, func(cl *client.Client) {
		for k := range 6 {
			appendTo(t, strings.Repeat("x", k))(cl)
		}
	})
	content, err := os.ReadFile(c.Journal)
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, os.WriteFile(c.Journal, bytes.Replace(content, []byte("xxx"), []byte("xyx"), 1), 0o600))

	text := errorOfStart(t, c)
	assert.T(t, strings.Contains(text, "damaged") && strings.Contains(text, "doozer salvage "+c.Journal), text)
}

func TestJournalOfALaterReleaseIsNoCaseForSalvage(t *testing.T) {
	t.Parallel()
	c := durableConfig(t)
	c.Name = withDaemon(t, c, appendTo(t, ""))
	assert.Equal(t, nil, os.WriteFile(c.Journal, []byte("doozer journal 9\n"), 0o600))
	text := errorOfStart(t, c)
	assert.T(t, strings.Contains(text, "newer release") && !strings.Contains(text, "doozer salvage"), text)
}

func errorOfStart(t *testing.T, c Config) string {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	c.Serving = func(string) { stop() }
	assert.Equal(t, nil, c.Validate())
	return fmt.Sprint(Run(ctx, &c, slog.New(slog.DiscardHandler), logbuf.New(t.Output())))
}

func TestRestartsContinueOneSegmentWithoutAGap(t *testing.T) {
	need.Long(t)
	t.Parallel()
	c := durableConfig(t)
	for _, before := range []string{"", "x", "xx"} {
		withDaemon(t, c, func(cl *client.Client) {
			rev, err := cl.Rev(t.Context())
			assert.Equal(t, []error{nil, nil}, []error{err, cl.Sync(t.Context(), rev)}) // the segment has begun
			appendTo(t, before)(cl)
		})
	}
	count := func() (n struct{ changes, warnings int }) {
		r := past.New(past.Config{Journal: c.Journal, Segments: segments.List})
		assert.Equal(t, nil, r.Changes(t.Context(), past.Selection{Path: "/a"}, past.Span{}, func(e past.Entry) error {
			if e.Edge == nil {
				n.changes++
			} else if e.Edge.After > 0 {
				n.warnings++
			}
			return nil
		}))
		return n
	}
	assert.Equal(t, "{3 0}", fmt.Sprint(count()))

	parts, err := segments.List(c.Journal)
	assert.Equal(t, nil, err)
	assert.Equal(t, []string{c.Journal}, parts)
}
