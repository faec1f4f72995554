// Package upgrade holds the program to earlier releases: hosts are taken from the first one to this one and back, one by
// one, while clients work. Earlier releases are built from the history of the repository.
package upgrade

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/internal/test/reaper"
)

// The commits of earlier releases.
const (
	firstRelease  = "46ce3efb772e31ade058870445a270d0caf2381e" // 1.0.0
	level2Release = "deef122c83421f85f28ee849baecbd5fdfe85872" // 1.2.0, the last one before level 3
	level3Release = "1a2544dc89816319eacb37682ccdba24fd12809d" // 1.3.0
	release140    = "632b79b282d5abccdb20b88250115f5435fc7f7b"
	release150    = "efa277bf40b24b70ac5b6f9cce4dd66f0195b5ea"
	release160    = "e1bc7eff6fa9ae1448adc63307187e168d637adf"
	release170    = "4a696756677e400e8ad31ab9ed750ab824a11159"
	release180    = "cccf316a8c77086d1961e9f86cfdba6794072351"
	release190    = "ce3feea66b441450cb0d5f9db3bf2d7c24883da1"
	release1100   = "f39492659c95d66f17e3a2bc8b30d834d89bac16"
	release1110   = "5f27ff63d18411d6a29d776594eded19afcbf724"
	release1120   = "5f2425c00653b7352d3799ba03fc559ed2822fa1"
)

// released, level2 and level3 are the programs of the first three of these releases, and present those of this one.
var released, level2, level3, present e2e.Binaries

// recent has the programs of the releases from which users upgrade today, by version. Each release adds the one
// before it.
var recent = map[string]*e2e.Binaries{"1.4.0": {}, "1.5.0": {}, "1.6.0": {}, "1.7.0": {}, "1.8.0": {}, "1.9.0": {}, "1.10.0": {}, "1.11.0": {}, "1.12.0": {}}

// releases says which commits to build, and where their programs go. The build tag allreleases adds the others.
var releases = map[string]*e2e.Binaries{
	firstRelease:  &released,
	level2Release: &level2,
	level3Release: &level3,
	release140:    recent["1.4.0"],
	release150:    recent["1.5.0"],
	release160:    recent["1.6.0"],
	release170:    recent["1.7.0"],
	release180:    recent["1.8.0"],
	release190:    recent["1.9.0"],
	release1100:   recent["1.10.0"],
	release1110:   recent["1.11.0"],
	release1120:   recent["1.12.0"],
}

// programsVar tells a process that [cluster.EnterNamespaces] has started where the programs are.
const programsVar = "E2E_UPGRADE"

func TestMain(m *testing.M) {
	flag.Parse()
	if !need.SlowTestsRun() {
		fmt.Println("an upgrade takes a minute: make test-slow runs it")
		return
	}
	reaper.Supervise()
	os.Exit(run(m))
}

func run(m *testing.M) int {
	dir, err := programs()
	if err == nil {
		err = cluster.EnterTestNamespaces()
	}
	if dir != "" {
		defer os.RemoveAll(dir)
	}
	if errors.Is(err, errNoHistory) {
		if err = need.Report("the commits of earlier releases: use a full clone, or git fetch --unshallow"); err == nil {
			return 0
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	for commit, programs := range releases {
		*programs = in(dir, commit)
	}
	present = in(dir, "present")
	return m.Run()
}

func in(dir, which string) e2e.Binaries {
	return e2e.Binaries{Doozerd: filepath.Join(dir, which, "doozerd"), Doozer: filepath.Join(dir, which, "doozer")}
}

// programs builds all programs, before this process enters its namespaces. There is no network in them, and the first
// release may need modules that must be downloaded.
func programs() (dir string, err error) {
	if dir := os.Getenv(programsVar); dir != "" {
		return dir, nil
	}
	if dir, err = os.MkdirTemp("", "doozer-upgrade-"); err != nil {
		return "", err
	}
	for commit := range releases {
		err = errors.Join(err, buildReleased(dir, commit))
	}
	if err == nil {
		_, err = e2e.Build(filepath.Join(dir, "present"))
	}
	return dir, errors.Join(err, os.Setenv(programsVar, dir))
}

// errNoHistory is the error in a shallow clone, in a source archive, and without git.
var errNoHistory = errors.New("the history lacks a release")

// buildReleased builds the programs of a release.
func buildReleased(dir, commit string) error {
	if exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run() != nil {
		return errNoHistory
	}
	source := filepath.Join(dir, commit+"-source")
	script := `
		set -e
		mkdir "$1"
		git -C "$(git rev-parse --show-toplevel)" archive "$0" >"$1.tar"
		tar -xf "$1.tar" -C "$1"
		cd "$1"
		mkdir "../$0"
		for program in doozerd doozer; do # go run links only once, and keeps the result in its cache
			GOWORK=off CGO_ENABLED=0 go run -trimpath -exec cp ./cmd/$program "../$0/$program"
		done`
	if out, err := exec.Command("sh", "-c", script, commit, source).CombinedOutput(); err != nil {
		return fmt.Errorf("building commit %s: %w\n%s", commit, err, out)
	}
	return nil
}
