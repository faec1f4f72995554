package recorder

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/store"
)

func TestDiskThatHasLostDataGetsANewIdentity(t *testing.T) {
	for name, change := range map[string]func(content []byte, stateSize int64) []byte{
		"intact":   func(b []byte, _ int64) []byte { return b },
		"empty":    func([]byte, int64) []byte { return nil },
		"damaged":  func(b []byte, _ int64) []byte { return bytes.Replace(b, []byte("precious"), []byte("previous"), 1) },
		"a backup": func(b []byte, stateSize int64) []byte { return b[:stateSize] },
	} {
		t.Run(name, func(t *testing.T) {
			c, file := startCluster(t, 1000), journalIn(t)
			r := c.record(file, nil)
			r.expect(begins)
			c.set(5, "/x", "precious")
			r.stop()
			_, err := diskmark.Beside(file).UpdateMark(func(diskmark.Mark) diskmark.Mark { return diskmark.Mark{Host: host, ID: "OLD"} })
			assert.Equal(t, nil, err)
			found, err := examine(file, nil)
			assert.Equal(t, nil, err)
			content, err := os.ReadFile(file)
			assert.Equal(t, nil, err)
			assert.Equal(t, nil, os.WriteFile(file, change(content, found.StateSize), fileMode))

			r = c.record(file, nil)
			r.expect(begins, goesOn)
			r.stop()
			mark, err := diskmark.Read(file)
			assert.Equal(t, []any{nil, true, name == "intact"}, []any{err, mark.ID != "", mark.ID == "OLD"})
		})
	}
}

func TestTailsThatNoEpochHasAdoptedAreSetAside(t *testing.T) {
	const epoch = store.JumpSize
	file := journalIn(t)
	record := func(identity string) ctl.Quorum {
		return ctl.Quorum{Mode: ctl.QuorumOn, Identity: identity, Since: 1, Current: []ctl.Disk{{ID: "D", Addr: host}}}
	}
	segment := func(identity string, first, last int64) string {
		p, err := createSegment(fmt.Sprintf("%s.%d", file, last), journal.Record{Cluster: []string{"A", "X", "B"}[epochOf(first)]})
		assert.Equal(t, nil, err)
		defer p.close()
		assert.Equal(t, nil, p.write(journal.Record{Kind: journal.File, Rev: 1, Path: ctl.QuorumPath, Body: []byte(record(identity).String())}))
		assert.Equal(t, nil, p.endState(journal.Record{Kind: journal.StateEnd, Rev: first}))
		for rev := first + 1; rev <= last; rev++ {
			assert.Equal(t, nil, p.write(journal.Record{Kind: journal.Set, Rev: rev, Path: "/x"}))
		}
		assert.Equal(t, nil, p.sync())
		return p.name
	}
	segment("OURS", 1, 5)
	segment("OURS", 5, 7)
	segment("OURS", epoch, epoch+2) // its beginning was never committed
	foreign := segment("OTHER", epoch+3, epoch+3)
	whole := segment("OURS", 2*epoch, 2*epoch+1)

	f := &segmentWriter{recorder: &recorder{Config: Config{File: file, Log: func(string) {}, Warn: func(text string) { t.Error(text) }}}}
	f.cluster = Description{Rev: 3 * epoch, Quorum: record("OURS"), Origin: ctl.Ancestors{{Cluster: "B", Rev: 2*epoch + 1}, {Cluster: "A", Rev: 3}}}
	f.dropTails()
	assert.Equal(t, []string{file + ".3", foreign, whole}, segmentsOf(t, file))
	revs, _ := revsOf(t, file)
	assert.Equal(t, []int64{2, 3, 2*epoch + 1}, revs)
	for last, want := range map[int64][]int64{5: {4, 5}, 7: {6, 7}, epoch + 2: {epoch + 1, epoch + 2}} {
		revs, _ := revsOf(t, fmt.Sprint(file, droppedInfix, last))
		assert.Equal(t, want, revs)
	}
}

// The disk had reported pulses, which no journal has, so it seemed to have lost data. A single host never wrote again.
func TestDiskKeepsItsIdentityAfterAFailedSync(t *testing.T) {
	defer setTendInterval(10 * time.Millisecond)()
	var fails atomic.Bool
	var synced, reported atomic.Int64
	defer replaceDisk(func(f *os.File) error {
		info, err := f.Stat()
		switch {
		case err != nil || info.IsDir() || filepath.Ext(f.Name()) == ".disk":
		case fails.Swap(false):
			return errors.Join(syscall.EIO, f.Truncate(synced.Load()))
		default:
			synced.Store(info.Size())
		}
		return err
	})()
	c, file := startCluster(t, 1000), journalIn(t)
	c.report(reported.Store)
	r := c.record(file, nil)
	defer r.stop()
	r.expect(begins)
	_, err := diskmark.Beside(file).UpdateMark(func(diskmark.Mark) diskmark.Mark { return diskmark.Mark{Host: host, ID: "OLD"} })
	assert.Equal(t, nil, err)
	for range 2 { // a change that follows the pulse would hide the bug
		for _, path := range []string{"/x", "/ctl/node/" + c.ID() + "/applied"} {
			rev := c.set(1, path, "1")
			waitFor(t, func() bool { return reported.Load() >= rev })
		}
		fails.Store(true)
		c.set(1, "/x", "2")
		r.expect(goesOn)
	}
	mark, err := diskmark.Read(file)
	assert.Equal(t, []any{nil, "OLD"}, []any{err, mark.ID})
}

// A client can read a source between the skip to an epoch and the write of the origin. Then the epoch before seemed not
// to be adopted, and all of its segments were deleted.
func TestOriginOfAnEarlierEpochDropsNothing(t *testing.T) {
	const epoch = store.JumpSize
	record := ctl.Quorum{Mode: ctl.QuorumOn, Identity: "A", Since: 1, Current: []ctl.Disk{{ID: "D", Addr: host}}}
	b, s := store.NewBuilder(epoch+2), store.New(10)
	assert.Equal(t, nil, b.Add(store.Event{Rev: epoch + 1, Op: store.Set, Path: ctl.OriginPath, Body: []byte("A 3\n")}))
	assert.Equal(t, nil, b.Add(store.Event{Rev: epoch + 2, Op: store.Set, Path: ctl.QuorumPath, Body: []byte(record.String())}))
	assert.Equal(t, nil, b.SkipTo(2*epoch))
	assert.Equal(t, nil, s.Install(b))
	c := startCluster(t, 10)
	c.shown.Store(s)
	hasTail := func() bool {
		d, err := clientSource{c.client()}.Describe(t.Context())
		assert.Equal(t, nil, err)
		return (&segmentWriter{cluster: d}).mayHaveTail(epoch + 5)
	}
	assert.Equal(t, false, hasTail())
	s.Apply(store.Mutation{Op: store.Set, Path: ctl.OriginPath, Guard: store.Clobber, Body: fmt.Appendf(nil, "B %d\nA 3\n", epoch+2)}.Append(nil))
	assert.Equal(t, true, hasTail())
}
