package localfile

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"
)

func newAppender(t *testing.T) *Appender {
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	assert.Equal(t, nil, err)
	t.Cleanup(func() { f.Close() })
	return NewAppender(f)
}

func appendText(t *testing.T, a *Appender, text string) {
	t.Helper()
	n, err := a.Write([]byte(text))
	assert.Equal(t, []any{len(text), nil}, []any{n, err})
}

func expectContent(t *testing.T, a *Appender, want string) {
	t.Helper()
	got, err := os.ReadFile(a.file.Name())
	assert.Equal(t, nil, err)
	assert.Equal(t, want, string(got))
}

func replaceSyncAppended(t *testing.T, sync func(*os.File) error) {
	before := SyncAppended
	SyncAppended = sync
	t.Cleanup(func() { SyncAppended = before })
}

func TestAppenderMoves(t *testing.T) {
	a := newAppender(t)
	appendText(t, a, "sto")
	appendText(t, a, "red")
	assert.Equal(t, nil, a.Sync())
	a.MoveTo(4)
	appendText(t, a, "ies")
	assert.Equal(t, nil, a.Sync())
	expectContent(t, a, "stories")
}

// Nothing may follow a failed write, and no sync may succeed, even if the disk works again. That is no SyncError: what
// was stored before is not in doubt.
func TestAppenderRemembersFailedWrite(t *testing.T) {
	a := newAppender(t)
	appendText(t, a, "stored")
	readOnly, err := os.Open(a.file.Name())
	assert.Equal(t, nil, err)
	defer readOnly.Close()
	writable := a.file

	a.file = readOnly
	_, failure := a.Write([]byte("lost"))
	assert.T(t, failure != nil && !errors.As(failure, new(SyncError)), failure)

	a.file = writable
	assert.Equal(t, failure, a.Sync())
	_, err = a.Write([]byte("later"))
	assert.Equal(t, failure, err)
	expectContent(t, a, "stored")
}

func TestAppenderReportsFailedSync(t *testing.T) {
	replaceSyncAppended(t, func(*os.File) error { return syscall.EIO })
	assert.Equal(t, SyncError{syscall.EIO}, newAppender(t).Sync())
}

// A sync may take long. The writer must not fall behind meanwhile.
func TestAppenderWritesDuringSync(t *testing.T) {
	a := newAppender(t)
	replaceSyncAppended(t, func(*os.File) error {
		appendText(t, a, " second")
		return nil
	})
	appendText(t, a, "first")
	assert.Equal(t, nil, a.Sync())
	expectContent(t, a, "first second")
}
