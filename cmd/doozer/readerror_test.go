package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/cmd/doozer/internal/shell"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/test/readfault"
	"github.com/ha/doozerd/peer"
)

// segmentUpTo returns a journal whose snapshot is at rev 1, and in which each later rev sets /counter.
func segmentUpTo(t *testing.T, last int64) []byte {
	var b bytes.Buffer
	w, err := journal.NewWriter(&b, journal.Record{Cluster: "LOST", Name: "local"})
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, w.Write(journal.Record{Kind: journal.StateEnd, Rev: 1}))
	for rev := int64(2); rev <= last; rev++ {
		assert.Equal(t, nil, w.Write(journal.Record{Kind: journal.Set, Rev: rev, Path: "/counter", Body: fmt.Append(nil, rev)}))
	}
	assert.Equal(t, nil, w.Flush())
	return b.Bytes()
}

func gzipped(t *testing.T, content []byte) []byte {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, err := z.Write(content)
	assert.Equal(t, nil, errors.Join(err, z.Close()))
	return b.Bytes()
}

func (c *testCluster) writeLocal(name string, content []byte) {
	assert.Equal(c.t, nil, os.WriteFile(filepath.Join(c.dir, name), content, 0o600))
}

// runWithFaults runs a command line in which FILES is the directory of r.
func (c *testCluster) runWithFaults(r *readfault.Run, line string) (status int, output string) {
	r.Do(func() { status, output = c.run(strings.ReplaceAll(line, "FILES", shell.Quote(r.Dir))) })
	return status, output
}

// isReadFailure reports whether a command has failed with the injected error, and says nothing about the content.
func isReadFailure(status int, output string) bool {
	isVerdict := strings.Contains(output, "damaged") || strings.Contains(output, "nothing can be saved")
	return status != 0 && strings.Contains(output, readfault.Err.Error()) && !isVerdict
}

func TestReadErrorNeverChangesWhatACommandReads(t *testing.T) {
	t.Parallel()
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("put /app/a one", "put /app/b two", "backup DIR/backup", "export -json /app DIR/copy")
	c.writeLocal("app.json", []byte(`{"a": "one", "b": "two"}`))
	c.writeLocal("journal", segmentUpTo(t, 9))
	backup := readfault.Files(t, c.dir)["backup"]
	c.writeLocal("cut", []byte(backup[:len(backup)-1]))
	for name, content := range readfault.Files(t, c.dir) {
		c.writeLocal(name+".gz", gzipped(t, []byte(content)))
	}
	c.mustRun("export /app DIR/tree")
	files := readfault.Files(t, c.dir)
	for _, line := range []string{
		"inspect FILES/journal", "inspect FILES/journal.gz /counter", "inspect FILES/backup /app/b", "inspect FILES/copy", "inspect FILES/copy.gz",
		"restore FILES/backup", "restore FILES/backup.gz", "restore -delete FILES/copy", "restore -partial FILES/journal.gz",
		"restore -delete FILES/backup", "restore -partial FILES/cut", "import -delete /app FILES/tree",
		"import -delete /app FILES/copy", "import -delete /app FILES/app.json", "import -delete /app FILES/app.json.gz",
	} {
		var control string
		readfault.Each(t, c.dir, func(r *readfault.Run) {
			c.mustRun("put /app/a changed", "put /app/b changed", "put /app/c more", "put /counter 0")
			before := c.state()
			status, output := c.runWithFaults(r, line)
			result := c.changesSince(before)
			if strings.HasPrefix(line, "inspect") {
				result, _, _ = strings.Cut(output, "Error: ")
			}
			if r.IsControl() {
				assert.T(t, status == 0 && result != "", line, output)
				control = result
			}
			if status == 0 {
				assert.Equal(t, control, result, line, r)
			} else {
				assert.T(t, isReadFailure(status, output), line, r, output)
				assert.Equal(t, "", c.changesSince(before), line, r)
			}
			assert.Equal(t, files, readfault.Files(t, r.Dir), line, r)
		})
	}
}

// The cluster has lost its data, so the old file has the last copy.
func TestReadErrorNeverCostsTheOldBackup(t *testing.T) {
	t.Parallel()
	lost, c := startCluster(t, peer.Config{}, false), startCluster(t, peer.Config{}, false)
	for range 10 { // a copy with a higher rev is one of another cluster
		lost.mustRun("put /precious 1")
	}
	lost.mustRun("backup DIR/backup", "export -json / DIR/copy")
	c.mustRun("put /new 1")
	before := readfault.Files(t, lost.dir)
	for name, line := range map[string]string{"backup": "backup FILES/backup", "copy": "export -json / FILES/copy"} {
		keptUnread := 0
		readfault.Each(t, lost.dir, func(r *readfault.Run) {
			status, output := c.runWithFaults(r, line)
			after := readfault.Files(t, r.Dir)
			assert.T(t, status == 0 && strings.Contains(after[name], "/new") || isReadFailure(status, output), line, r, output)
			assert.T(t, slices.Contains(slices.Collect(maps.Values(after)), before[name]), line, r, output)
			if status == 0 && after[name+".unread"] == before[name] {
				keptUnread++
			}
		})
		assert.T(t, keptUnread >= 2, "an old file that cannot be opened or read must not stop the backups:", line)
	}
}

func TestReadErrorNeverMakesSalvageTakeAnOlderSegment(t *testing.T) {
	t.Parallel()
	c := &testCluster{t: t, dir: t.TempDir()}
	c.writeLocal("journal", segmentUpTo(t, 9))
	c.writeLocal("journal.5", segmentUpTo(t, 5))
	before := readfault.Files(t, c.dir)
	readfault.Each(t, c.dir, func(r *readfault.Run) {
		status, output := c.runWithFaults(r, "salvage FILES/journal")
		assert.T(t, status == 0 || !r.IsControl() && isReadFailure(status, output), r, output)
		assert.Equal(t, "9", strings.TrimSpace(c.mustRun("inspect "+shell.Quote(r.Dir+"/journal")+" /counter")), r)
		after := readfault.Files(t, r.Dir)
		assert.T(t, after["journal"] == before["journal"] || after["journal.before-salvage"] == before["journal"], r)
		assert.Equal(t, before["journal.5"], after["journal.5"], r)
	})
}

func TestSalvageSaysHowToCopyAFileWithABadBlock(t *testing.T) {
	t.Parallel()
	c := &testCluster{t: t, dir: filepath.Join(t.TempDir(), "it's here")}
	assert.Equal(t, nil, os.Mkdir(c.dir, 0o700))
	original := segmentUpTo(t, 9)
	c.writeLocal("journal", original)
	var advised string
	readfault.Each(t, c.dir, func(r *readfault.Run) {
		if _, output := c.runWithFaults(r, "salvage -n FILES/journal"); strings.Contains(output, "bad block") {
			lines := strings.Split(strings.TrimSpace(output), "\n")
			advised = strings.ReplaceAll(lines[len(lines)-1], shell.Quote(r.Dir+"/journal.unreadable"), shell.Quote(c.dir+"/journal.unreadable"))
			advised = strings.ReplaceAll(advised, shell.Quote(r.Dir+"/journal"), shell.Quote(c.dir+"/journal"))
		}
	})
	c.paste(advised)
	c.paste(advised + " || :") // a repetition must not replace the original
	assert.Equal(t, string(original), readfault.Files(t, c.dir)["journal.unreadable"])
	info, err := os.Stat(filepath.Join(c.dir, "journal"))
	assert.T(t, err == nil && info.Mode().Perm() == 0o600, info, err)
	assert.T(t, strings.Contains(c.mustRun("salvage DIR/journal"), "readable up to rev 9"))
}

func TestCutGzipFileIsRefusedAndPaddedOneIsRead(t *testing.T) {
	t.Parallel()
	c := &testCluster{t: t, dir: t.TempDir()}
	content := segmentUpTo(t, 12)
	whole := gzipped(t, content)
	for size := range len(whole) {
		c.writeLocal("cut.gz", whole[:size])
		status, output := c.run("inspect DIR/cut.gz")
		assert.Equal(t, 2, status, size, output)
	}
	first := len(segmentUpTo(t, 5))
	head, rest := gzipped(t, content[:first]), gzipped(t, content[first:])
	for _, zeros := range []int{0, 1, 9, 10, 5000} {
		c.writeLocal("padded.gz", slices.Concat(head, rest, make([]byte, zeros)))
		assert.Equal(t, "12", strings.TrimSpace(c.mustRun("inspect DIR/padded.gz /counter")), zeros)
	}
	c.writeLocal("hole.gz", slices.Concat(head, make([]byte, 20), rest[20:]))
	status, output := c.run("inspect DIR/hole.gz")
	assert.Equal(t, 2, status, output)
}
