package salvage

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/store"
)

// segment returns a snapshot at rev 3, in which /a has this body.
func segment(t *testing.T, body string) []byte {
	s := store.New(1)
	for _, path := range []string{"/a", ctl.DisksPath, ctl.QuorumPath} {
		s.Apply(store.Mutation{Op: store.Set, Path: path, Body: []byte(body)}.Append(nil))
	}
	var b bytes.Buffer
	assert.Equal(t, nil, journal.WriteBackup(&b, journal.Record{Cluster: "LOST", Name: "local"}, s.Snapshot()))
	return b.Bytes()
}

func TestDamagedSnapshotFallsBackToOlderSegment(t *testing.T) {
	file := filepath.Join(t.TempDir(), "journal")
	damaged := bytes.Replace(segment(t, "new"), []byte("new"), []byte("now"), 1)
	assert.Equal(t, nil, os.WriteFile(file, damaged, 0o600))
	_, err := Prepare(t.Context(), file)
	assert.T(t, errors.As(err, new(*journal.DamageError)), err)

	assert.Equal(t, nil, os.WriteFile(file+".3", segment(t, "old"), 0o600))
	const promised = 1000 * store.JumpSize
	mark, err := diskmark.Lock(t.Context(), file, true)
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, mark.Store(diskmark.Mark{Host: "a:1", Hosts: "a:1", Least: promised}))
	_, err = Prepare(t.Context(), file)
	assert.T(t, errors.Is(err, ErrInUse), err)
	mark.Close()

	p, err := Prepare(t.Context(), file)
	assert.Equal(t, nil, err)
	kept, err := p.Apply(time.Now())
	assert.Equal(t, nil, err)
	p.Close()
	old, err := os.ReadFile(kept)
	assert.Equal(t, []any{damaged, nil}, []any{old, err})

	p, err = Prepare(t.Context(), file)
	assert.Equal(t, nil, err)
	defer p.Close()
	assert.T(t, p.Rev > promised && p.least == 0, p)
	assert.NotEqual(t, "LOST", p.state.Header.Cluster)
	files := map[string]string{}
	for e, err := range p.state.Files() {
		assert.Equal(t, nil, err)
		files[e.Path] = string(e.Body)
	}
	assert.Equal(t, map[string]string{"/a": "old", ctl.OriginPath: "LOST 3\n"}, files)
}

// The date in its name looks like a high rev, so it was preferred to the segments of the journal.
func TestDatedBackupIsTheLastResort(t *testing.T) {
	file := filepath.Join(t.TempDir(), "journal")
	assert.Equal(t, nil, os.WriteFile(file, nil, 0o600))
	for _, suffix := range []string{".20261101", ".3"} {
		assert.Equal(t, nil, os.WriteFile(file+suffix, segment(t, "body"), 0o600))
		p, err := Prepare(t.Context(), file)
		assert.Equal(t, nil, err)
		p.Close()
		assert.Equal(t, file+suffix, p.Source)
	}
}
