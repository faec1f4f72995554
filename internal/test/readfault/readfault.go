// Package readfault fails the calls by which package localfile opens, examines and reads the files of one directory. It
// needs no privileges, and must not affect other directories, so tests may run in parallel.
package readfault

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/sys/localfile"
)

// Err is the cause of each fault.
const Err = syscall.EIO

// faults has a func(name string) bool for each directory.
var faults sync.Map

func fault(name string) (err error) {
	for dir, fails := range faults.Range {
		if strings.HasPrefix(name+"/", dir.(string)+"/") && fails.(func(string) bool)(name) {
			return Err
		}
	}
	return nil
}

// Inject fails each call in dir for which fails returns true, until heal is called. dir must be absolute.
func Inject(dir string, fails func(name string) bool) (heal func()) {
	localfile.Fault.Store(new(fault))
	faults.Store(dir, fails)
	return func() { faults.Delete(dir) }
}

// A Run is one attempt of an operation.
type Run struct {
	Dir string // a fresh copy of the original directory

	first, last int64 // the calls that fail, counted from 1
	calls       atomic.Int64
}

// IsControl reports whether no call fails.
func (r *Run) IsControl() bool { return r.first == 0 }

// Do calls the operation with the faults of the run.
func (r *Run) Do(operation func()) {
	defer Inject(r.Dir, func(string) bool {
		n := r.calls.Add(1)
		return r.first <= n && n <= r.last
	})()
	operation()
}

func (r *Run) String() string { return fmt.Sprintf("calls %d to %d fail", r.first, r.last) }

// Each calls attempt first for the control. For each call that the control makes, two runs follow: in one only that call
// fails, and in the other all later ones do, too.
func Each(t *testing.T, original string, attempt func(*Run)) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "files") // always the same, so that messages can be compared
	try := func(first, last int64) (calls int64) {
		assert.Equal(t, nil, os.RemoveAll(dir))
		assert.Equal(t, nil, os.CopyFS(dir, os.DirFS(original)))
		r := &Run{Dir: dir, first: first, last: last}
		attempt(r)
		return r.calls.Load()
	}
	calls := try(0, 0)
	assert.T(t, calls > 0, "the operation does not use package localfile")
	for n := int64(1); n <= calls; n++ {
		try(n, n)
		try(n, 1<<62)
	}
}

// Files returns the contents of the files in and below a directory, by their relative names.
func Files(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	assert.Equal(t, nil, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, name))
		files[name] = string(content)
		return err
	}))
	return files
}
