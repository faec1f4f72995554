package recorder

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/segments"
	"github.com/ha/doozerd/internal/sys/localfile"
)

// A powerCut knows what a disk has: of each file what was there when it was synced last, and under the name of the journal the file that
// had it when the directory was synced last. After a sync that fails, the kernel takes the data for stored, so no later sync writes it.
type powerCut struct {
	mu       sync.Mutex
	file     string
	synced   []*syncedFile
	named    os.FileInfo
	failFile bool
	failDir  bool

	reports  atomic.Int64 // how often the journal has reported what is stored
	reported atomic.Int64 // the last rev of these
}

type syncedFile struct {
	info  os.FileInfo
	keep  int        // is open, so no other file becomes the same
	clean int64      // the kernel takes everything before for stored
	holes [][2]int64 // parts of that which the disk does not have
}

var errDisk = errors.New("the disk is broken")

// shortHistory bounds the size of a segment, which begins with the history and ends at three times that size. Each
// report reads the whole segment, so an unbounded history makes each segment three times as expensive as the last.
const shortHistory = 1000

// startWithDisk starts a cluster, and makes recorders use the disk that it returns. The test fails if a journal reports as stored what a
// power cut would take away.
func startWithDisk(t *testing.T) (*cluster, *powerCut) {
	t.Helper()
	t.Cleanup(setTendInterval(time.Millisecond))
	c := startCluster(t, shortHistory)
	p := &powerCut{file: journalIn(t)}
	t.Cleanup(replaceDisk(p.sync))
	rewrite := localfile.Rewrite
	localfile.Rewrite = func(f *os.File, from, to int64) error {
		return errors.Join(rewrite(f, from, to), p.rewritten(f, from, to))
	}
	t.Cleanup(func() { localfile.Rewrite = rewrite })
	t.Cleanup(func() {
		for _, s := range p.synced {
			syscall.Close(s.keep)
		}
	})
	c.report(func(rev int64) {
		assert.T(t, p.rev(t) >= rev, rev)
		p.reports.Add(1)
		p.reported.Store(rev)
	})
	return c, p
}

func (p *powerCut) fail(file, dir bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failFile, p.failDir = file, dir
}

func (p *powerCut) sync(f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case info.IsDir() && p.failDir:
		return errDisk
	case info.IsDir():
		p.named, err = os.Stat(p.file)
		return err
	}
	s := p.find(info)
	if s == nil {
		keep, err := syscall.Dup(int(f.Fd()))
		if err != nil {
			return err
		}
		s = &syncedFile{info: info, keep: keep}
		p.synced = append(p.synced, s)
	}
	if p.failFile {
		s.holes = append(s.holes, [2]int64{s.clean, info.Size()})
		err = errDisk
	}
	s.clean = info.Size()
	return err
}

// rewritten lets the next sync store a range that ends the file.
func (p *powerCut) rewritten(f *os.File, from, to int64) error {
	info, err := f.Stat()
	p.mu.Lock()
	defer p.mu.Unlock()
	if s := p.find(info); s != nil {
		s.clean = min(s.clean, from, to)
		for k := range s.holes {
			s.holes[k] = [2]int64{min(s.holes[k][0], s.clean), min(s.holes[k][1], s.clean)}
		}
	}
	return err
}

func (p *powerCut) find(info os.FileInfo) *syncedFile {
	for _, s := range p.synced {
		if os.SameFile(s.info, info) {
			return s
		}
	}
	return nil
}

// rev returns the rev that the journal would have after a power cut.
func (p *powerCut) rev(t *testing.T) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	assert.T(t, p.named != nil, "the disk has no file with this name")
	now, err := os.Stat(p.file)
	assert.Equal(t, nil, err)
	least := int64(journal.Latest)
	names, err := segments.List(p.file)
	assert.Equal(t, nil, err)
	for _, name := range names {
		info, err := os.Stat(name)
		assert.Equal(t, nil, err)
		if !os.SameFile(info, now) && !os.SameFile(info, p.named) {
			continue
		}
		synced := p.find(info)
		assert.T(t, synced != nil, "never synced")
		content, err := os.ReadFile(name)
		assert.Equal(t, nil, err)
		content = content[:synced.clean]
		for _, hole := range synced.holes {
			clear(content[min(hole[0], synced.clean):min(hole[1], synced.clean)])
		}
		s, err := journal.ReadState(bytes.NewReader(content), journal.Latest)
		assert.Equal(t, nil, err)
		least = min(least, s.Rev)
	}
	return least
}

// Whatever the recorder reports as stored is still there after a power cut.
func TestReportedChangesSurvivePowerCut(t *testing.T) {
	c, disk := startWithDisk(t)
	r := c.record(disk.file, func(config *Config) { config.MinChanges = 20000 })
	r.expect(begins)
	waitFor(t, func() bool {
		if c.Store().Snapshot().Rev()-disk.reported.Load() > shortHistory/2 {
			return false // the recorder would miss changes
		}
		c.set(1+rand.IntN(20), "/%d", strings.Repeat("x", rand.IntN(300)))
		names, err := segments.List(disk.file)
		assert.Equal(t, nil, err)
		return len(names) > 5 && disk.reports.Load() > 100
	})
	r.stop()
	c.expectSame(disk.file)
}

// The disk is full for a moment. The operator makes room, and starts the journal again. What the failed sync has left is written again
// before it counts as stored.
func TestRestartAfterFailedSync(t *testing.T) {
	c, disk := startWithDisk(t)
	r := c.record(disk.file, nil)
	r.expect(begins)
	disk.fail(true, false)
	c.set(100, "/%d", "large")
	r.expect(errDisk.Error())
	r.cancel()
	<-r.ended
	disk.fail(false, false)
	for range 2 { // without a failure, a journal that is started again has not seen either what the disk has
		r = c.record(disk.file, nil)
		r.expect(goesOn)
		rev := c.set(1, "/%d", "precious")
		waitFor(t, func() bool { return disk.reported.Load() >= rev })
		r.stop()
		c.expectSame(disk.file)
	}
}

// The servers say what is wrong with the disk, and for how long. Of a journal that was asked to end, they expect nothing.
func TestServersShowProblemOfJournal(t *testing.T) {
	c, disk := startWithDisk(t)
	r := c.record(disk.file, nil)
	r.expect(begins)
	disk.fail(true, false)
	c.set(10, "/%d", "x")
	waitFor(t, func() bool {
		return strings.Contains(strings.Join(c.Status().Trouble, "|"), "stores nothing: "+errDisk.Error())
	})
	disk.fail(false, false)
	waitFor(t, func() bool { return len(c.Status().Trouble) == 0 })
	assert.Equal(t, false, c.Status().Journals[0].Ended)
	r.stop()
	waitFor(t, func() bool { return c.Status().Journals[0].Ended })

	r = c.record(disk.file, nil)
	r.expect(goesOn)
	disk.fail(true, false)
	c.set(10, "/%d", "x")
	waitFor(t, func() bool { return len(c.Status().Trouble) == 1 })
	r.cancel() // while it waits for the disk
	<-r.ended
	waitFor(t, func() bool { return len(c.Status().Trouble) == 0 && c.Status().Journals[0].Ended })
}

// Until the disk has the name of the file, a power cut can bring the former one back.
func TestNothingIsStoredWithoutItsName(t *testing.T) {
	c, disk := startWithDisk(t)
	disk.fail(false, true)
	r := c.record(disk.file, nil)
	r.expect(errDisk.Error())
	rev := c.set(10, "/%d", "x")
	disk.fail(false, false)
	r.expect(goesOn) // the next attempt finds the file
	waitFor(t, func() bool { return disk.reported.Load() >= rev })
	r.stop()
	c.expectSame(disk.file)
}
