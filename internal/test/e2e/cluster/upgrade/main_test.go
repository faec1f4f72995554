// Package upgrade holds the program to the last release: hosts are taken from that one to this one and back, one by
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

// present has the programs of this release.
var present e2e.Binaries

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
	for _, r := range needed {
		r.Binaries = in(dir, r.commit)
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
	for _, r := range needed {
		err = errors.Join(err, buildReleased(dir, r.commit))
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
			GOWORK=off CGO_ENABLED=0 GOGC=400 go run -trimpath -exec cp ./cmd/$program "../$0/$program"
		done`
	if out, err := exec.Command("sh", "-c", script, commit, source).CombinedOutput(); err != nil {
		return fmt.Errorf("building commit %s: %w\n%s", commit, err, out)
	}
	return nil
}
