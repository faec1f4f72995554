package recorder

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/journal/segments"
	"github.com/ha/doozerd/internal/sys/localfile"
	"github.com/ha/doozerd/internal/test/readfault"
)

func claimOf(t *testing.T, file string, isOwner bool) *Claim {
	c := NewClaim(file, isOwner)
	t.Cleanup(c.Release)
	return c
}

func isKept(t *testing.T, file string) bool {
	return errors.Is(claimOf(t, file, false).Take(), ErrKept)
}

func TestClaimExcludesOtherNodesButNotTheWriter(t *testing.T) {
	file := filepath.Join(t.TempDir(), "journal")
	assert.Equal(t, nil, claimOf(t, file, true).Take())
	link := filepath.Join(t.TempDir(), "link")
	assert.Equal(t, nil, errors.Join(os.WriteFile(file, nil, fileMode), os.Symlink(file, link)))
	for _, name := range []string{file, link} {
		assert.T(t, errors.Is(claimOf(t, name, true).Take(), ErrKept), name)
	}
	isWritten, err := diskmark.Exists(file)
	assert.Equal(t, []any{false, nil}, []any{isWritten, err})
	r := &recorder{Config: Config{File: file}}
	assert.Equal(t, nil, r.acquireLock(false))
	r.lock.Close()
}

func TestClaimOfARecoveryLeavesNoFile(t *testing.T) {
	dir := t.TempDir()
	for range 2 {
		assert.Equal(t, nil, claimOf(t, filepath.Join(dir, "backup"), false).Take())
	}
	assert.Equal(t, map[string]string{}, readfault.Files(t, dir))
}

func TestClaimFollowsItsPath(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "late")
	file := filepath.Join(dir, "journal")
	c := claimOf(t, file, true)
	assert.Equal(t, nil, c.Take())
	for _, step := range []func() error{
		func() error { return os.Mkdir(dir, 0o700) },
		func() error { return os.Remove(file + claimSuffix) },
		func() error { return errors.Join(os.Rename(dir, dir+".hidden"), os.Mkdir(dir, 0o700)) },
	} {
		assert.Equal(t, nil, step())
		assert.Equal(t, nil, c.Take())
		assert.T(t, isKept(t, file))
	}
	assert.Equal(t, nil, os.Remove(file+claimSuffix))
	assert.Equal(t, nil, claimOf(t, file, true).Take())
	assert.T(t, errors.Is(c.Take(), ErrKept))
}

func TestClaimSeesANodeOfAnEarlierRelease(t *testing.T) {
	file := filepath.Join(t.TempDir(), "journal")
	for _, isNode := range []bool{false, true} {
		r := &recorder{Config: Config{File: file}}
		assert.Equal(t, nil, r.acquireLock(isNode))
		assert.Equal(t, isNode, isKept(t, file))
		r.lock.Close()
	}
	assert.T(t, !isKept(t, file))
	mark, err := diskmark.Lock(t.Context(), file, true) // as while the node waits for a quorum
	assert.Equal(t, nil, err)
	defer mark.Close()
	assert.T(t, isKept(t, file))
}

func TestReadErrorDoesNotMakeAJournalLookFree(t *testing.T) {
	for _, suffix := range []string{claimSuffix, segments.LockSuffix} {
		readfault.Each(t, t.TempDir(), func(r *readfault.Run) {
			file := filepath.Join(r.Dir, "journal")
			assert.Equal(t, nil, os.WriteFile(file+suffix, []byte(nodeOwner), fileMode))
			other, err := os.OpenFile(file+suffix, os.O_RDWR, 0)
			assert.Equal(t, nil, err)
			defer other.Close()
			assert.Equal(t, nil, segments.Lock(other))
			r.Do(func() { err = claimOf(t, file, true).Take() })
			assert.T(t, errors.Is(err, ErrKept) || errors.Is(err, readfault.Err), r, err)
			assert.T(t, errors.As(err, new(*fs.PathError)), "a node advises a salvage after other errors:", err)
		})
	}
}

// Root tried the new release beside the service, and left a file that the service's user could not open.
func TestRefusedNodeLeavesNoFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "journal")
	r := &recorder{Config: Config{File: file}}
	assert.Equal(t, nil, r.acquireLock(true))
	defer r.lock.Close()
	assert.T(t, errors.Is(claimOf(t, file, true).Take(), ErrKept))
	_, err := os.Stat(file + claimSuffix)
	assert.T(t, errors.Is(err, fs.ErrNotExist), err)
}

func TestClaimOfFilesThatCannotBeWritten(t *testing.T) {
	for _, c := range []struct {
		refusal  error
		attempts int // of each open that fail: the first is for writing
		isOwner  bool
		want     error
	}{
		{syscall.EROFS, 1, true, nil},
		{fs.ErrPermission, 2, true, fs.ErrPermission},
		{fs.ErrPermission, 2, false, nil},
	} {
		file := filepath.Join(t.TempDir(), "journal")
		for _, suffix := range []string{claimSuffix, segments.LockSuffix, diskmark.Suffix} {
			assert.Equal(t, nil, os.WriteFile(file+suffix, []byte(nodeOwner), fileMode))
		}
		opens := 0
		before := localfile.Fault.Swap(new(func(name string) error {
			if name == file+diskmark.Suffix && opens < c.attempts {
				opens++
				return c.refusal
			}
			return nil
		}))
		err := claimOf(t, file, c.isOwner).Take()
		localfile.Fault.Store(before)
		assert.T(t, opens == c.attempts && errors.Is(err, c.want), c, err)
	}
}
