//go:build unix

package localfile

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"
)

// A replaced file keeps its mode and owner, and a symbolic link to it stays. Only root can check the owner.
func TestReplaceKeepsAttributes(t *testing.T) {
	dir := t.TempDir()
	file, link := filepath.Join(dir, "file"), filepath.Join(dir, "link")
	assert.Equal(t, nil, os.WriteFile(file, []byte("old"), 0o600))
	owner := os.Getuid()
	if owner == 0 {
		owner = 1
		assert.Equal(t, nil, os.Chown(file, owner, owner))
	}
	assert.Equal(t, nil, os.Chmod(file, 0o751|os.ModeSetuid))
	assert.Equal(t, nil, os.Symlink("file", link))

	assert.Equal(t, nil, Replacement{Write: WriteBytes([]byte("new"))}.Replace(link))
	body, err := os.ReadFile(file)
	assert.Equal(t, []any{"new", nil}, []any{string(body), err})
	info, err := os.Lstat(file)
	assert.Equal(t, nil, err)
	assert.Equal(t, 0o751|os.ModeSetuid, info.Mode())
	assert.Equal(t, uint32(owner), info.Sys().(*syscall.Stat_t).Uid)
}

// After an error, the old file is unchanged, and no temporary file is left.
func TestReplaceFails(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file.service")
	assert.Equal(t, nil, os.WriteFile(file, []byte("old"), 0o600))
	refused := errors.New("refused")
	err := Replacement{Write: WriteBytes([]byte("new")), Check: func(temp string) error {
		assert.Equal(t, []string{dir, ".service"}, []string{filepath.Dir(temp), filepath.Ext(temp)}) // some checkers go by it
		body, err := os.ReadFile(temp)
		assert.Equal(t, []any{"new", nil}, []any{string(body), err})
		return refused
	}}.Replace(file)
	assert.Equal(t, refused, err)
	checkOnly(t, file, "old")
}

// checkOnly checks that a file has this content, and that its directory has no other file.
func checkOnly(t *testing.T, file, content string) {
	t.Helper()
	entries, err := os.ReadDir(filepath.Dir(file))
	assert.Equal(t, []any{1, nil}, []any{len(entries), err})
	body, err := os.ReadFile(file)
	assert.Equal(t, []any{content, nil}, []any{string(body), err})
}

// A file counts as stored when its content and its name are on the disk.
func TestReplaceWithFailingDisk(t *testing.T) {
	defer func(before func(*os.File) error) { Sync = before }(Sync)
	for _, failsFor := range []struct {
		dir  bool
		want string // the content after the failure
	}{{false, "old"}, {true, "new"}} {
		file := filepath.Join(t.TempDir(), "file")
		assert.Equal(t, nil, os.WriteFile(file, []byte("old"), 0o600))
		Sync = func(f *os.File) error {
			if info, err := f.Stat(); err != nil || info.IsDir() == failsFor.dir {
				return syscall.EIO
			}
			return nil
		}
		err := Replacement{Write: WriteBytes([]byte("new"))}.Replace(file)
		assert.T(t, errors.Is(err, syscall.EIO))
		assert.Equal(t, failsFor.dir, errors.As(err, new(*UnsyncedError)))
		checkOnly(t, file, failsFor.want)
	}
}
