package diskmark

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/readfault"
)

func TestReadErrorIsNoMissingMark(t *testing.T) {
	original := t.TempDir()
	file, before, after := filepath.Join(original, "journal"), Mark{Host: "a:1", Hosts: "a:1"}, Mark{Host: "a:1", Hosts: "a:1", ID: "DISK"}
	assert.Equal(t, nil, errors.Join(os.WriteFile(file, nil, fileMode), os.WriteFile(file+lockSuffix, nil, fileMode)))
	_, err := Beside(file).UpdateMark(func(Mark) Mark { return before })
	assert.Equal(t, nil, err)
	readfault.Each(t, original, func(r *readfault.Run) {
		file := filepath.Join(r.Dir, "journal")
		r.Do(func() {
			m, err := Read(file)
			assert.T(t, m == before || errors.Is(err, readfault.Err), r, m, err)
			held, err := Hold(file, before.Host)
			assert.T(t, held != nil || errors.Is(err, readfault.Err), r, err)
			if held != nil {
				held.Release()
			}
			m, err = Beside(file).UpdateMark(func(Mark) Mark { return after })
			assert.T(t, m == after || errors.Is(err, readfault.Err), r, m, err)
		})
	})
}

// A node advises a salvage unless the error says that the system has refused the file.
func TestFailedLockIsAnErrorOfTheSystem(t *testing.T) {
	file := filepath.Join(t.TempDir(), "journal")
	held, err := Lock(t.Context(), file, true)
	assert.Equal(t, nil, err)
	defer held.Close()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = Lock(ended, file, false)
	var failed *fs.PathError
	assert.T(t, errors.As(err, &failed) && failed.Path == file+Suffix, err)

	defer readfault.Inject(filepath.Dir(file), func(name string) bool { return name == file+Suffix })()
	err = held.Store(Mark{Host: "a:1"})
	assert.T(t, errors.Is(err, readfault.Err) && !errors.Is(err, errReplaced), err)
}
