package localfile_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/sys/localfile"
	"github.com/ha/doozerd/internal/test/readfault"
)

// A link that could not be examined was taken for a file, and replaced.
func TestReadErrorDoesNotHideALink(t *testing.T) {
	original := t.TempDir()
	assert.Equal(t, nil, os.WriteFile(filepath.Join(original, "target"), nil, 0o600))
	assert.Equal(t, nil, os.Symlink("target", filepath.Join(original, "link")))
	readfault.Each(t, original, func(r *readfault.Run) {
		r.Do(func() {
			file, err := localfile.ResolveExisting(filepath.Join(r.Dir, "link"))
			assert.T(t, err == nil && filepath.Base(file) == "target" || errors.Is(err, readfault.Err), r, file, err)
		})
	})
}

// Without hard links, Keep renames. A name that could not be examined was taken for a free one.
func TestReadErrorDoesNotMakeKeepReplaceAFile(t *testing.T) {
	link := localfile.Link
	t.Cleanup(func() { localfile.Link = link })
	localfile.Link = func(string, string) error { return errors.ErrUnsupported }
	original := t.TempDir()
	for _, name := range []string{"file", "file.old"} {
		assert.Equal(t, nil, os.WriteFile(filepath.Join(original, name), []byte(name), 0o600))
	}
	readfault.Each(t, original, func(r *readfault.Run) {
		r.Do(func() {
			_, err := localfile.Keep(filepath.Join(r.Dir, "file"), filepath.Join(r.Dir, "file.old"))
			assert.T(t, err == nil || errors.Is(err, readfault.Err), r, err)
		})
		assert.Equal(t, "file.old", readfault.Files(t, r.Dir)["file.old"], r)
	})
}
