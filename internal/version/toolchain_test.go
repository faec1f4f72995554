package version

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// toolchain returns the Go that go.mod names.
func toolchain(t *testing.T) string {
	_, rest, found := strings.Cut(source(t, "go.mod"), "\ntoolchain ")
	assert.T(t, found, "go.mod names no toolchain")
	return strings.Fields(rest)[0]
}

func source(t *testing.T, file string) string {
	text, err := os.ReadFile("../../" + file)
	assert.Equal(t, nil, err)
	return string(text)
}

func TestAllBuildsNameOneToolchain(t *testing.T) {
	number := strings.TrimPrefix(toolchain(t), "go")
	for file, before := range map[string]string{
		"doc/install.md":                "GOTOOLCHAIN=go",
		"internal/packages/Dockerfile":  "FROM golang:",
		"internal/test/compare/go.mod":  "toolchain go",
		"internal/test/compare/go.work": "toolchain go",
	} {
		assert.T(t, strings.Contains(source(t, file), before+number), file)
	}
}

func TestMakefileWarnsOnlyOfAnOlderGo(t *testing.T) {
	need.Programs(t, "make")
	right := toolchain(t)
	for have, warnings := range map[string]int{"go1.26.8": 1, "go1.26.20": 1, "go1.27.0": 1, right: 0, right + "0": 0, "go1.100.0": 0} {
		out, err := exec.Command("make", "-C", "../..", "build", "GO=sh -c 'echo "+have+"'").CombinedOutput()
		assert.Equal(t, nil, err, string(out))
		assert.Equal(t, warnings, strings.Count(string(out), "export GOTOOLCHAIN="+right+"\n"), have)
	}
}

// offlineGo is an older Go that cannot fetch the toolchain of go.mod.
const offlineGo = `[ "$GOTOOLCHAIN" = local ] || { echo cannot download >&2; exit 1; }; echo go1.26.8`

func TestOfflineBuildFetchesOnceAndAdvisesTheLocalGo(t *testing.T) {
	need.Programs(t, "make")
	script := filepath.Join(t.TempDir(), "go")
	assert.Equal(t, nil, os.WriteFile(script, []byte(offlineGo), 0o644))
	for _, c := range []struct {
		target, setting string
		fetches         int
	}{{"build", "auto", 1}, {"build", "local", 0}, {"help", "auto", 0}} {
		cmd := exec.Command("make", "-C", "../..", c.target, "GO=sh '"+script+"'")
		cmd.Env = append(os.Environ(), "MAKEFLAGS=", "GOTOOLCHAIN="+c.setting)
		out, err := cmd.CombinedOutput()
		said := string(out)
		assert.Equal(t, c.fetches, strings.Count(said, "cannot download"), c, said)
		assert.Equal(t, c.fetches > 0, err != nil, c, said)
		if err != nil {
			assert.T(t, strings.Contains(said, "GOTOOLCHAIN=local") && !strings.Contains(said, "GOTOOLCHAIN=go"), said)
		}
	}
}
