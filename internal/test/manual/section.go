package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A Text is a page of the manual, or a section with its subsections.
type Text struct {
	t        testing.TB
	link     string
	passages []string // paragraphs, list items and table rows, each on one line
}

var (
	heading      = regexp.MustCompile(`(?m)^(#+) (.*)$`)
	notInAnchor  = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)
	passageStart = regexp.MustCompile(`\n(\n|\| |- |\d+\. )`)
)

// Section returns the target of a link from doc/, such as "reference.md#memory" or "run.md".
func Section(t testing.TB, link string) Text {
	t.Helper()
	page, anchor, _ := strings.Cut(link, "#")
	content, err := os.ReadFile(filepath.Join(root(t), "doc", page))
	if err != nil {
		t.Fatal(err)
	}
	text := string(content)
	if anchor != "" {
		text = cutSection(text, anchor)
	}
	if text == "" {
		t.Fatalf("doc/%s does not exist", link)
	}
	return Text{t, link, passages(text)}
}

// cutSection returns the text below a heading, or "" if the page lacks it.
func cutSection(page, anchor string) string {
	start, depth := len(page), 0
	for _, at := range heading.FindAllStringSubmatchIndex(page, -1) {
		level, title := at[3]-at[2], strings.ToLower(page[at[4]:at[5]])
		if level <= depth {
			return page[start:at[0]]
		}
		if strings.ReplaceAll(notInAnchor.ReplaceAllString(title, ""), " ", "-") == anchor {
			start, depth = at[1], level
		}
	}
	return page[start:]
}

func passages(text string) (found []string) {
	for _, passage := range passageStart.Split(text, -1) {
		found = append(found, strings.Join(strings.Fields(passage), " "))
	}
	return found
}

// States fails the test unless one paragraph, list item or table row has the keyword and all values.
// The keyword only finds the place. Keep it short, so that the sentence may change.
func (s Text) States(keyword string, values ...string) {
	s.t.Helper()
	for _, passage := range s.passages {
		lacks := func(value string) bool { return !hasValue(passage, value) }
		if strings.Contains(strings.ToLower(passage), strings.ToLower(keyword)) && !slices.ContainsFunc(values, lacks) {
			return
		}
	}
	s.t.Errorf("doc/%s does not state %q for %q", s.link, values, keyword)
}

// hasValue does not accept a part of a longer number: 16 is not in 16,384.
func hasValue(passage, value string) bool {
	return regexp.MustCompile(`[^\d.,]` + regexp.QuoteMeta(value) + `[.,]?[^\d.,]`).MatchString(" " + passage + " ")
}
