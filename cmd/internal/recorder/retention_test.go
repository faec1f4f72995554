package recorder

import (
	"os"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// awaitRenewal makes a file a year old, and waits until the recorder has renewed its time.
func awaitRenewal(t *testing.T, name string) {
	t.Helper()
	old := time.Now().AddDate(-1, 0, 0)
	assert.Equal(t, nil, os.Chtimes(name, old, old))
	waitFor(t, func() bool {
		info, err := os.Stat(name)
		assert.Equal(t, nil, err)
		return info.ModTime().After(old.AddDate(0, 11, 0))
	})
}

func withShortRetention(c *Config) { c.MaxAge = 100 * time.Millisecond }

func TestLockAndMarkStayYoung(t *testing.T) {
	defer setTendInterval(10 * time.Millisecond)()
	c, file := startCluster(t, 1000), journalIn(t)
	mark(t, file, 0)
	r := c.record(file, withShortRetention)
	defer r.stop()
	r.expect(begins)
	awaitRenewal(t, file+".lock")
	awaitRenewal(t, file+".disk")
}

// The directory may have only a copy of the journal, which must not count as the disk.
func TestRecorderNeverCreatesAMissingMarkOrLock(t *testing.T) {
	defer setTendInterval(10 * time.Millisecond)()
	for missing, kept := range map[string]string{".disk": ".lock", ".lock": ".disk"} {
		c, file := startCluster(t, 1000), journalIn(t)
		mark(t, file, 0)
		r := c.record(file, withShortRetention)
		r.expect(begins)
		assert.Equal(t, nil, os.Remove(file+missing))
		for range 2 { // the first renewal may have begun before the removal
			awaitRenewal(t, file+kept)
		}
		r.stop()
		assert.T(t, !exists(file+missing), missing)
	}
}
