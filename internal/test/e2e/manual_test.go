package e2e

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

// manual returns the text of each page, the README too, by its file.
func manual(t *testing.T) map[string]string {
	t.Helper()
	pages := map[string]string{}
	files := []string{"../../../README.md", "../../../.github/CONTRIBUTING.md"}
	for _, dir := range []string{"../../../doc", "../../../doc/dev"} {
		found, err := filepath.Glob(dir + "/*.md")
		assert.Equal(t, nil, err)
		files = append(files, found...)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		assert.Equal(t, nil, err)
		pages[file] = string(text)
	}
	return pages
}

var (
	codeBlock    = regexp.MustCompile("(?sm)^```.*?^```$|^    .*?$")
	markdownLink = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading      = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchor  = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)
)

// anchors returns the anchors of the headings of a page.
func anchors(page string) map[string]bool {
	found := map[string]bool{}
	for _, h := range heading.FindAllStringSubmatch(codeBlock.ReplaceAllString(page, ""), -1) {
		text := notInAnchor.ReplaceAllString(strings.ToLower(h[1]), "")
		found[strings.ReplaceAll(text, " ", "-")] = true
	}
	return found
}

// Each link of the manual to a file or a heading of this repository has a target.
func TestManualLinks(t *testing.T) {
	pages := manual(t)
	checked := 0
	for file, page := range pages {
		for _, link := range markdownLink.FindAllStringSubmatch(codeBlock.ReplaceAllString(page, ""), -1) {
			target, anchor, _ := strings.Cut(link[1], "#")
			if strings.Contains(target, "://") {
				continue
			}
			checked++
			path := file
			if target != "" {
				path = filepath.Join(filepath.Dir(file), target)
			}
			if _, err := os.Stat(path); err != nil {
				t.Errorf("%s: no file at %s", file, link[1])
			} else if anchor != "" && !anchors(pages[path])[anchor] {
				t.Errorf("%s: no heading at %s", file, link[1])
			}
		}
	}
	assert.T(t, checked > 50, checked)
}

func TestManualShowsEveryScreenshot(t *testing.T) {
	pictures, err := filepath.Glob("../../../doc/screenshots/*")
	assert.T(t, len(pictures) > 0, err)
	text := strings.Join(slices.Collect(maps.Values(manual(t))), "\n")
	for _, picture := range pictures {
		assert.T(t, strings.Contains(text, "screenshots/"+filepath.Base(picture)+")"), "no page shows "+picture)
	}
}

// Released programs, their manual pages and the file of settings name these pages. Each still has a heading for its
// topic, or a link to that heading.
func TestPagesNamedByReleases(t *testing.T) {
	pages := manual(t)
	for name, topics := range map[string][]string{
		"backup.md":   {"restore", "from-doozer-journal-to-doozerd"},
		"cluster.md":  {"a-lost-majority", "host-failures"},
		"files.md":    {"files-in-ctl", "slots"},
		"install.md":  {"debian-package"},
		"journal.md":  {"journals"},
		"repair.md":   {"a-lost-majority", "split-brain"},
		"run.md":      {"debian-package", "secure-a-running-cluster", "users"},
		"security.md": {"secrets", "tls"},
		"upgrade.md":  {"upgrade"},
	} {
		page := pages["../../../doc/"+name]
		for _, topic := range topics {
			assert.T(t, anchors(page)[topic] || strings.Contains(page, "#"+topic+")"), name, topic)
		}
	}
}

// reference.md and journal.md explain messages that the programs have.
func TestManualMessages(t *testing.T) {
	texts := strings.Join(stringLiterals(t, "../../../peer", "../../../server", "../../../web", "../../../cmd/doozerd",
		"../../../cmd/internal", "../../../internal"), "\n")
	_, section, _ := strings.Cut(manual(t)["../../../doc/reference.md"], "\n## Status\n")
	section, _, _ = strings.Cut(section, "\n## Limits\n")
	section += manual(t)["../../../doc/journal.md"]
	checked := 0
	for _, table := range regexp.MustCompile(`(?m)^\| (?:problem|message|log message) \|.*\n\|.*\n((?:\|.*\n)+)`).FindAllStringSubmatch(section, -1) {
		for row := range strings.Lines(table[1]) {
			for _, message := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(strings.Split(row, " | ")[0], -1) {
				for part := range strings.SplitSeq(message[1], "…") {
					assert.T(t, strings.Contains(texts, strings.TrimSpace(part)), "no program says: "+part)
				}
				checked++
			}
		}
	}
	assert.T(t, checked > 15, checked)
}

// stringLiterals returns the strings in the code of packages in and below dirs, tests apart. Those that are added up are
// one.
func stringLiterals(t *testing.T, dirs ...string) (texts []string) {
	t.Helper()
	for _, dir := range dirs {
		err := filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			ast.Inspect(file, func(n ast.Node) bool {
				if e, ok := n.(ast.Expr); ok {
					if text := literal(e); text != "" {
						texts = append(texts, text)
						return false
					}
				}
				return true
			})
			return nil
		})
		assert.Equal(t, nil, err)
	}
	return texts
}

// literal returns the text of a string, or of several that are added up, and "" for anything else.
func literal(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value)
		return text
	case *ast.BinaryExpr:
		return literal(e.X) + literal(e.Y)
	}
	return ""
}
