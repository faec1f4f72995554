package main

import (
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/reaper"
)

const top = "../../../.."

func TestMain(m *testing.M) {
	reaper.Supervise()
	os.Exit(m.Run())
}

// What each mutation changes is there exactly once. After an edit of that code, change the mutation, too.
func TestMutationsApply(t *testing.T) {
	for _, m := range mutations {
		if _, err := m.apply(top); err != nil {
			t.Error(err)
		}
	}
}

// A mutation that does not compile would end a run of all mutations.
func TestMutationsCompile(t *testing.T) {
	set := token.NewFileSet()
	packages := importer.ForCompiler(set, "gc", compiled(t))
	for _, m := range mutations {
		sources, err := m.apply(top)
		if err != nil {
			t.Error(err)
		}
		for file := range sources {
			pkg, err := build.ImportDir(filepath.Join(top, path.Dir(file)), 0)
			assert.Equal(t, nil, err)
			var files []*ast.File
			for _, name := range pkg.GoFiles {
				name = path.Join(path.Dir(file), name)
				source, changed := sources[name]
				if !changed {
					b, err := os.ReadFile(filepath.Join(top, name))
					assert.Equal(t, nil, err)
					source = string(b)
				}
				f, err := parser.ParseFile(set, name, source, parser.SkipObjectResolution)
				assert.Equal(t, nil, err, m.rule)
				files = append(files, f)
			}
			if _, err = (&types.Config{Importer: packages}).Check(path.Dir(file), set, files, nil); err != nil {
				t.Errorf("%s: %v", m.rule, err)
			}
		}
	}
}

// compiled returns what opens the export data of the packages that the simulation needs.
func compiled(t *testing.T) func(pkg string) (io.ReadCloser, error) {
	out, err := exec.Command("go", "list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}", "../simulate", "../../../journal/recorder").Output()
	assert.Equal(t, nil, err)
	files := map[string]string{}
	for line := range strings.Lines(string(out)) {
		pkg, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[pkg] = file
	}
	return func(pkg string) (io.ReadCloser, error) { return os.Open(files[pkg]) }
}

// Two rules, from the mutation to the failure of a simulated cluster.
func TestMutationsAreNoticed(t *testing.T) {
	tried := 0
	for _, m := range mutations {
		switch m.rule {
		case "a promise carries what was accepted", "a damaged frame is refused":
			tried++
			verdict, by, err := m.try(top, t.TempDir(), 100)
			assert.Equal(t, nil, err)
			assert.Equal(t, bySimulation, by, m.rule, verdict)
		}
	}
	assert.Equal(t, 2, tried)
}
