// Package upgrade holds the program to earlier releases: hosts are taken from the first one to this one and back, one by
// one, while clients work. Earlier releases are built from the history of the repository.
package upgrade

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// firstRelease is the commit of version 1.0.0, and secondRelease that of 1.2.0.
const (
	firstRelease  = "46ce3efb772e31ade058870445a270d0caf2381e"
	secondRelease = "ec746590558806d6127f244fdbace0f30977479f"
)

// programsVar tells a process that [cluster.EnterNamespaces] has started where the programs are.
const programsVar = "E2E_UPGRADE"

// released and present are the programs of the first release and of this one, and second those of the one between.
var released, second, present e2e.Binaries

func TestMain(m *testing.M) {
	flag.Parse()
	if testing.Short() {
		fmt.Println("an upgrade takes a minute: it is not for -short")
		return
	}
	os.Exit(run(m))
}

func run(m *testing.M) int {
	dir, err := programs()
	if err == nil {
		err = cluster.EnterNamespaces()
	}
	if dir != "" {
		defer os.RemoveAll(dir)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	released, second, present = in(dir, "released"), in(dir, "second"), in(dir, "present")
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
	if err = errors.Join(buildReleased(dir, firstRelease, "released"), buildReleased(dir, secondRelease, "second")); err == nil {
		_, err = e2e.Build(filepath.Join(dir, "present"))
	}
	return dir, errors.Join(err, os.Setenv(programsVar, dir))
}

// buildReleased builds the programs of a release.
func buildReleased(dir, commit, name string) error {
	if out, err := exec.Command("git", "cat-file", "-e", commit+"^{commit}").CombinedOutput(); err != nil {
		return fmt.Errorf("this test builds an earlier release, commit %s, from the history, which lacks it (%w: %s): "+
			"it needs a full clone, which git fetch --unshallow makes", commit, err, bytes.TrimSpace(out))
	}
	source := filepath.Join(dir, name+"-source")
	script := `
		set -e
		mkdir "$1"
		git -C "$(git rev-parse --show-toplevel)" archive "$0" >"$1.tar"
		tar -xf "$1.tar" -C "$1"
		cd "$1"
		mkdir "../$2"
		for program in doozerd doozer; do # go run links only once, and keeps the result in its cache
			GOWORK=off CGO_ENABLED=0 go run -trimpath -exec cp ./cmd/$program "../$2/$program"
		done`
	if out, err := exec.Command("sh", "-c", script, commit, source, name).CombinedOutput(); err != nil {
		return fmt.Errorf("building commit %s: %w\n%s", commit, err, out)
	}
	return nil
}
