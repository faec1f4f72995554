package diskmark

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/sys/localfile"
)

func lock(t *testing.T, journal string) *File {
	t.Helper()
	f, err := Lock(t.Context(), journal, true)
	assert.Equal(t, nil, err)
	return f
}

func TestMarkIsKept(t *testing.T) {
	journal := filepath.Join(t.TempDir(), "journal")
	f, err := Lock(t.Context(), journal, false)
	assert.Equal(t, []any{true, nil, Mark{}}, []any{f == nil, err, f.Mark()})
	for k := range 5 {
		f := lock(t, journal)
		assert.Equal(t, int64(k), f.Mark().Least)
		assert.Equal(t, nil, f.Store(Mark{Host: "A:1", Hosts: "A:1 B:1 C:1", Least: int64(k + 1)}))
		assert.Equal(t, nil, f.Close())
	}
	f = lock(t, journal)
	defer f.Close()
	assert.Equal(t, Mark{Host: "A:1", Hosts: "A:1 B:1 C:1", Least: 5}, f.Mark())
	assert.NotEqual(t, nil, f.Store(Mark{Host: "A:1", Hosts: strings.Repeat("x", placeSize), Least: 6}))
}

// A power cut while a mark is stored leaves any part of it on the disk.
func TestTornMarkLeavesTheOneBefore(t *testing.T) {
	journal := filepath.Join(t.TempDir(), "journal")
	f := lock(t, journal)
	assert.Equal(t, nil, f.Store(Mark{Host: "A:1", Hosts: "A:1", Least: 1}))
	assert.Equal(t, nil, f.Store(Mark{Host: "A:1", Hosts: "A:1", Least: 2}))
	before, _ := os.ReadFile(journal + Suffix)
	assert.Equal(t, nil, f.Store(Mark{Host: "A:1", Hosts: "A:1 B:1", Least: 3}))
	f.Close()
	after, _ := os.ReadFile(journal + Suffix)
	for n := range after {
		torn := append(append([]byte{}, after[:n]...), before[min(n, len(before)):]...)
		assert.Equal(t, nil, os.WriteFile(journal+Suffix, torn, fileMode))
		f := lock(t, journal)
		least := f.Mark().Least
		f.Close()
		assert.T(t, least == 2 || least == 3, n, least)
	}
}

func TestMarkIsLocked(t *testing.T) {
	journal := filepath.Join(t.TempDir(), "journal")
	f := lock(t, journal)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	_, err := Lock(ctx, journal, false)
	assert.T(t, errors.Is(err, context.DeadlineExceeded), err)
	f.Close()
	lock(t, journal).Close()
}

func TestMarkThatIsNotStored(t *testing.T) {
	f := lock(t, filepath.Join(t.TempDir(), "journal"))
	defer f.Close()
	assert.Equal(t, nil, f.Store(Mark{Host: "A:1", Hosts: "A:1", Least: 1}))
	before := localfile.Sync
	localfile.Sync = func(*os.File) error { return errors.New("the disk has failed") }
	defer func() { localfile.Sync = before }()
	assert.NotEqual(t, nil, f.Store(Mark{Host: "A:1", Hosts: "A:1", Least: 2}))
	assert.Equal(t, int64(1), f.Mark().Least)
}

// After a failed sync, the page cache still has what was written. Neither a reader nor the retry may take that for stored.
func TestMarkCountsOnlyAfterASuccessfulSync(t *testing.T) {
	realSync := localfile.Sync
	defer func() { localfile.Sync = realSync }()
	errDisk := errors.New("the disk has failed")
	for _, failsForDirectory := range []bool{false, true} {
		journal := filepath.Join(t.TempDir(), "journal")
		assert.Equal(t, nil, errors.Join(os.WriteFile(journal, nil, fileMode), os.WriteFile(journal+lockSuffix, nil, fileMode)))
		var stored Mark
		for least, id := range []string{"", "", "ID", "ID"} {
			next := Mark{Host: "A:1", Hosts: "A:1", Least: int64(least), ID: id}
			change := func(Mark) Mark { return next }
			localfile.Sync = func(f *os.File) error {
				isDirectory := !strings.HasSuffix(f.Name(), Suffix)
				if isDirectory == failsForDirectory {
					return errDisk
				}
				return nil
			}
			for range 2 {
				_, err := Beside(journal).UpdateMark(change)
				assert.T(t, errors.Is(err, errDisk), err)
				found, err := Read(journal)
				assert.Equal(t, []any{stored, nil}, []any{found, err})
			}
			localfile.Sync = realSync
			var err error
			stored, err = Beside(journal).UpdateMark(change)
			assert.Equal(t, []any{next, nil}, []any{stored, err})
		}
	}
}

// A disk that was replaced after it had been read has not stored anything.
func TestMarkOfReplacedDisk(t *testing.T) {
	journal := filepath.Join(t.TempDir(), "journal")
	f := lock(t, journal)
	defer f.Close()
	assert.Equal(t, nil, os.Remove(journal+Suffix))
	assert.T(t, errors.Is(f.Store(Mark{Host: "A:1", Hosts: "A:1", Least: 1}), errReplaced))
}

// A journal that locks its file again finds a mark that the node has stored meanwhile, and notices that the file is gone.
func TestRelock(t *testing.T) {
	journal := filepath.Join(t.TempDir(), "journal")
	f := lock(t, journal)
	defer f.Close()
	for rev := range int64(5) {
		f.Unlock()
		node := lock(t, journal)
		assert.Equal(t, false, f.Relock())
		assert.Equal(t, nil, node.Store(Mark{Host: "A:1", Hosts: "A:1", Least: rev + 1}))
		node.Close()
		assert.Equal(t, true, f.Relock())
		assert.Equal(t, rev+1, f.Mark().Least)
	}
	f.Unlock()
	assert.Equal(t, nil, os.Remove(journal+Suffix))
	assert.Equal(t, false, f.Relock())
}

func TestDamageBringsBackNoOlderPromiseOfAnIdentity(t *testing.T) {
	for _, offset := range []int64{12, placeSize + 12} {
		journal := filepath.Join(t.TempDir(), "journal")
		f, err := Lock(t.Context(), journal, true)
		assert.Equal(t, nil, err)
		defer f.Close()
		want := Mark{Host: "A:1", Hosts: "A:1", ID: NewID()}
		for want.Least < 2 {
			want.Least++
			assert.Equal(t, nil, f.Store(want))
		}
		_, err = f.file.WriteAt([]byte("?"), offset)
		assert.Equal(t, nil, err)
		got, err := Read(journal)
		assert.Equal(t, []any{want, nil}, []any{got, err})
	}
}
