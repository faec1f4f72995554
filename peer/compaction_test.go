package peer

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/store"
)

// Only C is short of memory. All members agree on the compaction, before C has to drop history by itself.
func TestHistoryOfKeysIsCompactedAtItsBudget(t *testing.T) {
	r := newRig(t)
	r.tune = func(c *Config) {
		if c.ID == "C" {
			c.Memory = 16 << 20
		}
	}
	r.settle(3, 3)
	value := strings.Repeat("x", int(r.cores["C"].Store().KeyHistoryBytes()/10))
	for i := range 20 {
		assert.Equal(t, nil, r.set("A", etcdfile.Dir+"a", value))
		r.run(200 * time.Millisecond)
		assert.Equal(t, r.keysAt("A").Compacted(), r.keysAt("C").Compacted())
		assert.Equal(t, i >= 8, r.keysAt("A").Compacted() > 0, i)
	}
}

func (r *rig) keysAt(id string) keyspace.View { return r.cores[id].Store().Snapshot().Keys() }

// changeKeys proposes a transaction of keys, and returns the revision after it.
func (r *rig) changeKeys(at string, ops ...keyspace.Op) (revision int64, err error) {
	r.t.Helper()
	answered := false
	r.cores[at].Propose(keyspace.Do(ops...).Append(nil), func(e store.Event, failure error) {
		assert.Equal(r.t, nil, failure)
		var result *keyspace.Result
		if result, err = e.KeyResult(); err == nil {
			revision = result.Revision
		}
		answered = true
	})
	r.until("an answer to a transaction of keys", 20*time.Second, func() bool { return answered })
	return revision, err
}

// compacting returns a cluster whose nodes keep 1 MiB of history.
func compacting(t *testing.T) *rig {
	r := newRig(t)
	r.tune = func(c *Config) { c.Memory = 16 << 20 }
	r.settle(3, 3)
	return r
}

// fillHistory writes a key until the history is compacted.
func (r *rig) fillHistory() {
	r.t.Helper()
	before := r.keysAt("A").LastCompaction()
	for i := 0; r.keysAt("A").LastCompaction() == before; i++ {
		assert.T(r.t, i < 20, "the history is not compacted")
		assert.Equal(r.t, nil, r.set("A", etcdfile.Dir+"large", strings.Repeat("x", 100<<10)))
		r.run(200 * time.Millisecond)
	}
}

// isQuietSince reports whether all nodes can prove that the key "quiet" has not changed from a revision on.
func (r *rig) isQuietSince(from int64) bool {
	return !slices.ContainsFunc(r.order, func(id string) bool {
		summary := keyspace.ParseSummary([]byte(r.file(id, keyspace.TouchedPath)), nil)
		puts, isKnown := summary.Missed(r.keysAt(id), keyspace.Range{Key: []byte("quiet")}, from)
		return !isKnown || len(puts) > 0
	})
}

// The operator has chosen the revision just before an automatic compaction, so the summary has later ones, too.
func TestCompactionByAClientErasesTheNamesOfKeys(t *testing.T) {
	r := compacting(t)
	assert.Equal(t, nil, r.set("A", etcdfile.Dir+"secret-name", ""))
	r.fillHistory()
	assert.T(t, strings.Contains(r.file("B", keyspace.TouchedPath), "secret-name") && r.isQuietSince(1))

	_, err := r.changeKeys("B", keyspace.Op{Kind: keyspace.Compact, Revision: r.keysAt("B").Compacted() + 1})
	assert.Equal(t, nil, err)
	r.until("the summary is deleted", time.Second, func() bool { return r.file("A", keyspace.TouchedPath) == "" })
	compacted := r.keysAt("A").Compacted()
	r.fillHistory()
	assert.T(t, !strings.Contains(r.file("B", keyspace.TouchedPath), "secret-name"))
	assert.Equal(t, []bool{false, true}, []bool{r.isQuietSince(compacted - 1), r.isQuietSince(compacted)})
}

// One transaction takes the history from below its threshold to near its limit, and the summary takes several steps.
func TestBurstOfChangesLeavesNoGapInTheSummary(t *testing.T) {
	r := newRig(t)
	r.tune = func(c *Config) { c.Memory = 128 << 20 }
	r.settle(3, 3)
	for _, count := range []int{1, 17000, 11000} {
		var ops []keyspace.Op
		for i := range count {
			ops = append(ops, keyspace.Op{Kind: keyspace.Put, Range: keyspace.Range{Key: fmt.Appendf(nil, "k%05d", i)}})
		}
		_, err := r.changeKeys("A", ops...)
		assert.Equal(t, nil, err)
	}
	r.run(time.Second)
	assert.T(t, r.keysAt("A").LastCompaction() > 0 && r.isQuietSince(1))
}

// Clients of a node of an earlier release can write the file.
func TestDamagedSummaryIsReplaced(t *testing.T) {
	r := compacting(t)
	r.fillHistory()
	head, _, _ := strings.Cut(r.file("A", keyspace.TouchedPath), "\n")
	assert.Equal(t, nil, r.set("A", keyspace.TouchedPath, head+"\n"))
	assert.T(t, !r.isQuietSince(1))
	r.until("the summary is deleted", time.Second, func() bool { return r.file("A", keyspace.TouchedPath) == "" })
	compacted := r.keysAt("A").Compacted()
	r.fillHistory()
	assert.Equal(t, []bool{false, true}, []bool{r.isQuietSince(compacted - 1), r.isQuietSince(compacted)})
}

func TestDirectoryInPlaceOfTheSummaryStopsNoCompaction(t *testing.T) {
	r := compacting(t)
	assert.Equal(t, nil, r.set("A", keyspace.TouchedPath+"/x", ""))
	r.fillHistory()
	assert.T(t, !r.isQuietSince(1))
}
