package diskmark

import (
	"os"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// A pod whose runAsUser has changed writes its files through their group.
func TestMemberOfTheGroupKeepsFilesYoung(t *testing.T) {
	need.Root(t)
	const journal, otherUser = "journal", 65532
	t.Chdir(t.TempDir()) // the other user cannot pass the parent
	assert.Equal(t, nil, os.Chmod(".", 0o770))
	names, old := []string{journal + Suffix, journal + lockSuffix}, time.Now().AddDate(-1, 0, 0)
	for _, name := range names {
		assert.Equal(t, nil, os.WriteFile(name, nil, 0o600))
		assert.Equal(t, nil, os.Chmod(name, 0o660))
		assert.Equal(t, nil, os.Chtimes(name, old, old))
	}
	touched := make(chan error)
	go func() {
		runtime.LockOSThread() // only this thread becomes the other user, and it ends with the goroutine
		err := syscall.Setfsuid(otherUser)
		Touch(journal)
		touched <- err
	}()
	assert.Equal(t, nil, <-touched)
	for _, name := range names {
		info, err := os.Stat(name)
		assert.Equal(t, nil, err)
		assert.T(t, info.ModTime().After(old.AddDate(0, 11, 0)), name, info.ModTime())
	}
}
