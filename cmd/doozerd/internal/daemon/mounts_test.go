package daemon

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

func TestNoJournalIsCreatedInThePlaceOfALateVolume(t *testing.T) {
	root, err := realPath(t.TempDir())
	assert.Equal(t, nil, err)
	t.Chdir(root)
	for _, dir := range []string{"data/below", "data2", "my disk"} {
		assert.Equal(t, nil, os.MkdirAll(dir, 0o700))
	}
	assert.Equal(t, nil, os.Symlink("data", "link"))
	assert.Equal(t, nil, os.WriteFile("data/old", nil, 0o600))
	table := func(name, lines string) string {
		text := "/dev/a / ext4 defaults 0 1\n/dev/b none swap sw 0 0\n\n" + strings.ReplaceAll(lines, "@", root)
		assert.Equal(t, nil, os.WriteFile(name, []byte(text), 0o600))
		return name
	}
	const data = "/dev/c @/data ext4 nofail 0 2\n"
	for name, test := range map[string]struct{ journal, planned, present, late string }{
		"late":                    {"data/journal", data, "", "data"},
		"below the mount point":   {"data/below/journal", data, "", "data"},
		"through a link":          {"link/journal", data, "", "data"},
		"a link in fstab":         {"data/journal", "/dev/c\t@/link/ ext4", "", "data"},
		"a blank":                 {"my disk/journal", `/dev/c @/my\040disk ext4`, "", "my disk"},
		"mounted":                 {"data/journal", data, data, ""},
		"mounted through a link":  {"data/journal", "/dev/c @/link ext4", data, ""},
		"an inner volume has it":  {"data/below/journal", data, "/dev/d @/data/below ext4", ""},
		"another volume":          {"data2/journal", data, "", ""},
		"a comment":               {"data/journal", "#" + data, "", ""},
		"the journal exists":      {"data/old", data, "", ""},
		"the directory is absent": {"data/absent/journal", data, "", ""},
	} {
		want := ""
		if test.late != "" {
			want = filepath.Join(root, test.late)
		}
		assert.Equal(t, want, lateVolume(test.journal, table("fstab", test.planned), table("mounts", test.present)), name)
	}
	assert.Equal(t, "", lateVolume("data/journal", table("fstab", data), "absent"), "a system that does not list its mounts")
}
