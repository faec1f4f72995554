package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kr/pretty"

	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/cmd/doozer/internal/parallel"
	"github.com/ha/doozerd/internal/test/testnode"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/store"
)

// A testNode is a node with files.
type testNode struct {
	uri  string
	node *peer.Node
}

func newTestNode(t testing.TB, p peer.Config) testNode {
	n, addr := testnode.Start(t, p)
	return testNode{"doozer:?ca=" + addr, n}
}

// touch creates empty files where that is possible, and returns the paths that exist then.
func (s testNode) touch(paths []string) (files []string) { return s.write(paths, nil) }

// write does the same with a body.
func (s testNode) write(paths []string, body []byte) (files []string) {
	events := make(chan store.Event, len(paths))
	for _, path := range paths {
		m := store.Mutation{Op: store.Set, Path: path, Guard: store.Clobber, Body: body}
		err := s.node.Propose(context.Background(), m, func(ev store.Event, _ error) { events <- ev })
		if err != nil {
			panic(err)
		}
	}
	for range paths {
		if ev := <-events; ev.Err == nil {
			files = append(files, ev.Path)
		}
	}
	return files
}

// find runs doozer find and returns the lines that it prints.
func (s testNode) find(args ...string) (lines []string, err error) {
	var stdout bytes.Buffer
	err = s.findTo(&stdout, args...)
	return strings.Split(strings.TrimSuffix(stdout.String(), "\n"), "\n"), err
}

func (s testNode) findTo(stdout io.Writer, args ...string) error {
	var stderr bytes.Buffer
	e := env{Console: console.Console{Name: "doozer", Stdout: stdout, Stderr: &stderr}, args: append([]string{"-a", s.uri, "find"}, args...)}
	if status := run(context.Background(), e); status != 0 {
		return fmt.Errorf("status %d: %s", status, &stderr)
	}
	return nil
}

// expectedTree returns what find should print for dir: the files and their directories, in order.
func expectedTree(dir string, files []string) []string {
	found := map[string]bool{}
	for _, file := range files {
		for path := file; path != dir; path = path[:strings.LastIndex(path, "/")] {
			found[path] = true
		}
	}
	paths := []string{dir}
	for path := range found {
		paths = append(paths, path)
	}
	slices.SortFunc(paths, func(a, b string) int {
		return slices.Compare(strings.Split(a, "/"), strings.Split(b, "/"))
	})
	return paths
}

// find prints any tree like the model: wide ones, and deep and narrow ones. With -json, it reads the tree in another way.
func TestFindModel(t *testing.T) {
	s := newTestNode(t, peer.Config{})
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 0))
		root := fmt.Sprintf("/t%d", seed)
		files := make([]string, 1+r.IntN(1<<r.IntN(11)))
		for i := range files {
			files[i] = root
			for range 1 + r.IntN(6) {
				files[i] += "/" + string("abc.A1-"[r.IntN(7)]) + []string{"", "a", "-"}[r.IntN(3)]
			}
		}
		want := expectedTree(root, s.touch(files))
		found, err := s.find(root)
		if err != nil || !slices.Equal(want, found) {
			t.Fatalf("seed %d: %v\n%v", seed, err, pretty.Diff(want, found))
		}
		lines, err := s.find("-json", root)
		for i, line := range lines {
			var object struct{ Path string }
			if err == nil {
				err = json.Unmarshal([]byte(line), &object)
			}
			lines[i] = object.Path
		}
		if err != nil || !slices.Equal(want, lines) {
			t.Fatalf("seed %d, -json: %v\n%v", seed, err, pretty.Diff(want, lines))
		}
	}
}

// Together, these files are far larger than a page.
func TestFindLargeFiles(t *testing.T) {
	s := newTestNode(t, peer.Config{})
	var paths []string
	for i := range 40 {
		paths = append(paths, fmt.Sprintf("/dir/%d/a", i), fmt.Sprintf("/dir/%d/b", i))
	}
	s.write(paths, make([]byte, 100<<10))
	found, err := s.find("/dir")
	if want := expectedTree("/dir", paths); err != nil || !slices.Equal(want, found) {
		t.Fatalf("find: %v\n%v", err, pretty.Diff(want, found))
	}
}

// A busyWriter calls meanwhile before each write.
type busyWriter struct {
	bytes.Buffer
	meanwhile func()
}

func (w *busyWriter) Write(p []byte) (int, error) {
	w.meanwhile()
	return w.Buffer.Write(p)
}

// find prints the tree as of one rev, however much is written meanwhile.
func TestFindInBusyTree(t *testing.T) {
	const history = 100
	s := newTestNode(t, peer.Config{History: history})
	var paths []string
	for i := range 10 * parallel.Limit {
		paths = append(paths, fmt.Sprintf("/dir/%d/%d", i%7, i))
	}
	s.touch(paths)
	busy := slices.Repeat([]string{"/dir/new"}, 2*history)
	out := busyWriter{meanwhile: func() { s.touch(busy) }}
	if err := s.findTo(&out, "/dir"); err != nil {
		t.Fatal(err)
	}
	want := strings.Join(expectedTree("/dir", paths), "\n") + "\n"
	if out.String() != want {
		t.Fatal(pretty.Diff(want, out.String()))
	}
}
