package localfile

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

// bothWays runs a test with the direct calls of the system, if it has them, and with the ordinary ones.
func bothWays(t *testing.T, test func(t *testing.T, open func(name string) *Appender)) {
	for way, setting := range map[string]string{"direct": "", "ordinary": "0"} {
		t.Run(way, func(t *testing.T) {
			t.Setenv("DOOZER_DIRECT_CALLS", setting)
			test(t, func(name string) *Appender {
				f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
				assert.Equal(t, nil, err)
				a := NewAppender(f)
				t.Cleanup(func() {
					a.Release()
					f.Close()
				})
				assert.T(t, setting == "" || a.ring == nil)
				return a
			})
		})
	}
}

func appendText(t *testing.T, a *Appender, text string) {
	t.Helper()
	n, err := a.Write([]byte(text))
	assert.Equal(t, []any{len(text), nil}, []any{n, err})
}

func expectContent(t *testing.T, name string, want []byte) {
	t.Helper()
	got, err := os.ReadFile(name)
	assert.Equal(t, nil, err)
	assert.T(t, bytes.Equal(want, got), len(want), len(got))
}

// After each Sync the file has everything, in its order, whether it was held back or not.
func TestAppenderKeepsTheOrder(t *testing.T) {
	bothWays(t, func(t *testing.T, open func(string) *Appender) {
		name := filepath.Join(t.TempDir(), "file")
		a, random := open(name), rand.New(rand.NewPCG(1, 2))
		sizes := []int{0, 1, 100, 4097, maxHeld - 1, maxHeld + 1}
		var want []byte
		for round := range 30 {
			for piece := range random.IntN(4) {
				b := bytes.Repeat([]byte{byte(4*round + piece)}, sizes[random.IntN(len(sizes))])
				appendText(t, a, string(b))
				want = append(want, b...)
			}
			assert.Equal(t, nil, a.Sync())
			expectContent(t, name, want)
		}
	})
}

func TestAppenderMoves(t *testing.T) {
	bothWays(t, func(t *testing.T, open func(string) *Appender) {
		name := filepath.Join(t.TempDir(), "file")
		a := open(name)
		appendText(t, a, "stored")
		assert.Equal(t, nil, a.Sync())
		appendText(t, a, " and held back")
		a.MoveTo(4)
		appendText(t, a, "ies")
		assert.Equal(t, nil, a.Sync())
		expectContent(t, name, []byte("stories"))
	})
}

// When a write fails, what was held back is lost. So nothing may follow it, and no sync may succeed, even if the disk works again. That is no
// SyncError: what was stored before is not in doubt.
func TestAppenderRemembersFailedWrite(t *testing.T) {
	bothWays(t, func(t *testing.T, open func(string) *Appender) {
		for _, fail := range []func(*Appender) error{
			(*Appender).Sync,
			func(a *Appender) error { _, err := a.Write(make([]byte, maxHeld)); return err },
		} {
			name := filepath.Join(t.TempDir(), "file")
			a := open(name)
			appendText(t, a, "stored")
			assert.Equal(t, nil, a.Sync())
			readOnly, err := os.Open(name)
			assert.Equal(t, nil, err)
			defer readOnly.Close()
			writable := a.file

			a.file = readOnly
			appendText(t, a, "lost")
			failure := fail(a)
			assert.T(t, failure != nil && !errors.As(failure, new(SyncError)), failure)

			a.file = writable
			assert.Equal(t, failure, a.Sync())
			_, err = a.Write(make([]byte, maxHeld+1))
			assert.Equal(t, failure, err)
			expectContent(t, name, []byte("stored"))
		}
	})
}

// A sync may take long. The writer must not fall behind meanwhile.
func TestAppenderWritesDuringSync(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	assert.Equal(t, nil, err)
	defer f.Close()
	a, large := NewAppender(f), strings.Repeat("x", maxHeld+1)
	defer a.Release()
	SyncAppended = func(*os.File) error {
		appendText(t, a, large)
		return nil
	}
	defer func() { SyncAppended = nil }()
	appendText(t, a, "first")
	assert.Equal(t, nil, a.Sync())
	expectContent(t, f.Name(), []byte("first"+large))
}
