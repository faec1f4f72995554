package recorder

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
)

func TestMarkOfAForeignJournalIsNotOpened(t *testing.T) {
	file := journalIn(t)
	mark(t, file, 0)
	before, err := diskmark.Read(file)
	assert.Equal(t, nil, err)
	f := &segmentWriter{recorder: &recorder{Config: Config{File: file, Guard: func(string) error { return journal.ErrOtherCluster }}}}
	f.Log = func(text string) { t.Log(text) }
	f.Config = f.withDefaults()
	defer f.closeMark()

	err = f.tryWithDisk(t.Context(), func(diskmark.Mark) error { return f.marked.Store(diskmark.Mark{Host: "other:1"}) })
	assert.Equal(t, journal.ErrOtherCluster, err)
	after, err := diskmark.Read(file)
	assert.Equal(t, []any{before, nil}, []any{after, err})
}

func TestNewSegmentDoesNotReplaceAJournalThatAppearsDuringItsSync(t *testing.T) {
	const foreign = "the journal of another cluster"
	c, file := startCluster(t, 1000), journalIn(t)
	var isSwitching, hasAppeared atomic.Bool
	defer replaceDisk(func(synced *os.File) error {
		if filepath.Ext(synced.Name()) == changesSuffix && exists(file+newSuffix) {
			isSwitching.Store(true)
		}
		if filepath.Ext(synced.Name()) != newSuffix || !isSwitching.Load() || hasAppeared.Load() {
			return nil
		}
		hasAppeared.Store(true)
		return os.WriteFile(file, []byte(foreign), fileMode)
	})()
	r := c.record(file, func(config *Config) {
		config.Guard = func(string) error {
			if hasAppeared.Load() {
				return journal.ErrOtherCluster
			}
			return nil
		}
	})
	r.expect(journal.OtherClusterRemedy)
	r.cancel()
	<-r.ended

	content, err := os.ReadFile(file)
	assert.Equal(t, []any{foreign, nil}, []any{string(content), err})
	names, err := filepath.Glob(file + "*")
	assert.Equal(t, []any{[]string{file, file + ".lock"}, nil}, []any{names, err})
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}
