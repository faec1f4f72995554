package version

import (
	"os/exec"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

func TestCommitOf(t *testing.T) {
	const hash, placeholder = "0123456789abcdef0123456789abcdef01234567", "$Format$"
	checkout := func(modified string) *debug.BuildInfo {
		return &debug.BuildInfo{Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: hash}, {Key: "vcs.modified", Value: modified}}}
	}
	module := func(version string) *debug.BuildInfo { return &debug.BuildInfo{Main: debug.Module{Version: version}} }
	for _, c := range []struct {
		build, stamped, archived string
		info                     *debug.BuildInfo
		want                     string
	}{
		{"make", "aaaaaaaaaaaa", placeholder, checkout("false"), "aaaaaaaaaaaa"},
		{"source archive", "", strings.Repeat("b", 40), checkout("false"), "bbbbbbbbbbbb"},
		{"go build", "", placeholder, checkout("false"), "0123456789ab"},
		{"go build with changes", "", placeholder, checkout("true"), "0123456789ab.dirty"},
		{"go install of a commit", "", placeholder, module("v0.0.0-20260102030405-cccccccccccc"), "cccccccccccc"},
		{"go install of a tag", "", placeholder, module("v1.3.0"), ""},
		{"go run", "", placeholder, module("(devel)"), ""},
		{"no build info", "", placeholder, nil, ""},
	} {
		assert.Equal(t, c.want, commitOf(c.stamped, c.archived, c.info), c.build)
	}
}

func TestFull(t *testing.T) {
	defer func(before string) { stamped = before }(stamped)
	stamped = "0123456789ab"
	assert.Equal(t, Version+"-g0123456789ab", Full())
}

// The linker ignores a variable that does not exist.
func TestMakefileStampsTheCommit(t *testing.T) {
	need.Programs(t, "make")
	for _, target := range []string{"build", "dist"} {
		out, err := exec.Command("make", "-n", "-C", "../..", target, "COMMIT=0123456789ab").CombinedOutput()
		assert.Equal(t, nil, err, string(out))
		assert.T(t, strings.Contains(string(out), "-X github.com/ha/doozerd/internal/version.stamped=0123456789ab"), string(out))
		assert.T(t, strings.Contains(string(out), "-funcalign=64"), "the stamp must not replace the other flags", string(out))
	}
}
