package need

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

// outcome returns what check does to a test.
func outcome(check func(T)) string {
	t := make(fakeT, 1)
	go func() {
		check(t)
		t <- "runs"
	}()
	return <-t
}

type fakeT chan string

func (t fakeT) Skip(args ...any)  { t <- "skip: " + fmt.Sprint(args...); runtime.Goexit() }
func (t fakeT) Fatal(args ...any) { t <- "fail: " + fmt.Sprint(args...); runtime.Goexit() }

func TestSkipIsReportedAndFailsInCI(t *testing.T) {
	skips := filepath.Join(t.TempDir(), "skips")
	t.Setenv(skipsVariable, skips)
	t.Setenv(suiteVariable, longSuite)
	present := func(t T) { Programs(t, os.Args[0]) }
	absent := func(t T) { Programs(t, os.Args[0], "no-such-program") }
	const what = "the program no-such-program, which make deps installs"

	t.Setenv(ciVariable, "")
	assert.Equal(t, "runs", outcome(present))
	assert.Equal(t, "skip: missing: "+what, outcome(absent))
	listed, err := os.ReadFile(skips)
	assert.Equal(t, nil, err)
	assert.Equal(t, filepath.Base(os.Args[0])+" lacks "+what+"\n", string(listed))

	t.Setenv(ciVariable, "true")
	assert.Equal(t, "runs", outcome(present))
	assert.Equal(t, "fail: missing: "+what+" (CI is set, so no test may be skipped)", outcome(absent))
}

func TestEachSuiteIncludesTheShorterOnes(t *testing.T) {
	program := func(t T) { Programs(t, os.Args[0]) }
	for name, want := range map[string]string{"": "skip skip skip", longSuite: "runs runs skip", allSuite: "runs runs runs"} {
		t.Setenv(suiteVariable, name)
		assert.Equal(t, want, fmt.Sprintf("%.4s %.4s %.4s", outcome(program), outcome(Long), outcome(Slow)), name)
	}
	t.Setenv(suiteVariable, "al")
	assert.Panic(t, `TEST_SUITE is "al", but must be long, all or empty`, func() { Slow(t) })
}

// A test that skips by itself would pass in CI without having run.
func TestNobodyElseSkips(t *testing.T) {
	skip := map[string]*regexp.Regexp{".go": regexp.MustCompile(`\b(t|tb|b|f|T\(\))\.Skip(f|Now)?\(.*`)}
	skip[".txt"] = regexp.MustCompile(`(?m)^(\[.*\] +)*skip\b.*`)
	skip[".txtar"] = skip[".txt"]
	top, files := os.DirFS("../../.."), 0
	assert.Equal(t, nil, fs.WalkDir(top, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && (path == ".git" || path == "bin" || path == "internal/test/need") {
			return fs.SkipDir
		}
		pattern := skip[filepath.Ext(path)]
		if pattern == nil || entry.IsDir() {
			return nil
		}
		text, err := fs.ReadFile(top, path)
		if found := pattern.Find(text); found != nil {
			t.Errorf("%s: use package need instead of %s", path, strings.TrimSpace(string(found)))
		}
		files++
		return err
	}))
	assert.T(t, files > 100, files)
}
