package recorder

import (
	"bytes"
	"fmt"
	"os"
	"testing"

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
			found, err := examine(file, "", func(string) bool { return false })
			assert.Equal(t, nil, err)
			content, err := os.ReadFile(file)
			assert.Equal(t, nil, err)
			assert.Equal(t, nil, os.WriteFile(file, change(content, found.stateSize), fileMode))

			r = c.record(file, nil)
			r.expect(begins, goesOn)
			r.stop()
			mark, err := diskmark.Read(file)
			assert.Equal(t, []any{nil, true, name == "intact"}, []any{err, mark.ID != "", mark.ID == "OLD"})
		})
	}
}

func TestTailsThatNoEpochHasAdoptedAreDropped(t *testing.T) {
	const epoch = store.LeapSize
	file := journalIn(t)
	record := func(identity string) ctl.Quorum {
		return ctl.Quorum{Mode: ctl.QuorumOn, Identity: identity, Since: 1, Current: []ctl.Disk{{ID: "D", Addr: host}}}
	}
	segment := func(identity string, first, last int64) string {
		p, err := createPart(fmt.Sprintf("%s.%d", file, last), journal.Record{Cluster: "EPOCH"})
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

	f := &follower{recorder: &recorder{Config: Config{File: file, Log: func(string) {}, Warn: func(text string) { t.Error(text) }}}}
	f.cluster = Description{Rev: 3 * epoch, Quorum: record("OURS"), Origin: ctl.Ancestors{{Cluster: "B", Rev: 2*epoch + 1}, {Cluster: "A", Rev: 3}}}
	f.dropTails()
	assert.Equal(t, []string{file + ".3", foreign, whole}, partsOf(t, file))
	revs, _ := revsOf(t, file)
	assert.Equal(t, []int64{2, 3, 2*epoch + 1}, revs)
}
