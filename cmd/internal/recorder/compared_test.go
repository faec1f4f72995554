package recorder

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// A scopedSource shows the scope that the test has set.
type scopedSource struct {
	Source
	scope *atomic.Pointer[string]
}

func (s scopedSource) Scope(context.Context) (string, error) { return *s.scope.Load(), nil }

func (s scopedSource) Describe(ctx context.Context) (Description, error) {
	d, err := s.Source.Describe(ctx)
	d.Scope = *s.scope.Load()
	return d, err
}

// The reading secret shows the whole cluster until there is a user.
func TestSegmentHasOneScope(t *testing.T) {
	defer setTendInterval(10 * time.Millisecond)()
	const reader = `{"rules":[{"path":"/","read":true}]}`
	c, file := startCluster(t, 100), journalIn(t)
	var scope atomic.Pointer[string]
	scope.Store(new(""))
	r := c.record(file, func(config *Config) {
		open := config.Open
		config.Open = func(ctx context.Context) (Source, error) {
			s, err := open(ctx)
			return scopedSource{s, &scope}, err
		}
	})
	expectScope := func(want string) {
		t.Helper()
		r.expect(begins)
		found, err := examine(file, nil)
		assert.Equal(t, nil, err)
		assert.Equal(t, want, found.Header.Scope)
	}
	expectScope("")
	scope.Store(new(reader))
	expectScope(reader)
	r.expect("lacks the users")
	r.stop()

	r = c.record(file, nil)
	defer r.stop()
	expectScope("")
}

// Without a disk quorum, the old segment still gets the missed changes, so that the history has no gap.
func TestNodeReplacesAJournalThatItHasNotCompared(t *testing.T) {
	c, file := startCluster(t, 100), journalIn(t)
	r := c.record(file, nil)
	r.expect(begins)
	r.stop()
	missed := c.set(1, "/missed", "")
	r = c.record(file, func(config *Config) { config.Open = FromNode(c, c.others) })
	r.expect(begins)
	r.stop()
	revs, warnings := revsOf(t, file)
	assert.Equal(t, []any{[]int64{missed}, 0}, []any{revs, warnings})
}
