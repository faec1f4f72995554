package manual

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write the texts of the programs into the pages in doc/")

// Holds fails the test if a manual page differs from text between its comments "begin NAME" and "end NAME". With
// -rewrite, it writes text there.
func Holds(t testing.TB, page, name, text string) {
	t.Helper()
	file := filepath.Join(root(t), "doc", page)
	old, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	head, rest, begins := strings.Cut(string(old), ".\\\" begin "+name+"\n")
	_, tail, ends := strings.Cut(rest, ".\\\" end "+name+"\n")
	if !begins || !ends {
		t.Fatalf("doc/%s has no place for %s", page, name)
	}
	now := head + ".\\\" begin " + name + "\n" + text + ".\\\" end " + name + "\n" + tail
	switch {
	case now == string(old):
	case !*rewrite:
		t.Errorf("doc/%s is out of date: run this test with -rewrite", page)
	default:
		if err := os.WriteFile(file, []byte(now), 0o666); err != nil {
			t.Fatal(err)
		}
	}
}

// Roff returns what a program prints as a part of a manual page. man fills each paragraph, and shows blank and indented lines
// as they are.
func Roff(text string) string {
	var b strings.Builder
	last := ""
	for line := range strings.SplitSeq(strings.Trim(text, "\n"), "\n") {
		switch isFilled := line != "" && !strings.HasPrefix(line, " "); {
		case b.Len() == 0:
		case !isFilled || last == "":
			b.WriteString("\n")
		case strings.HasPrefix(last, " "):
			b.WriteString("\n.br\n")
		default:
			b.WriteString(" ")
		}
		b.WriteString(escape(line))
		last = line
	}
	return b.String() + "\n"
}

var special = strings.NewReplacer(`\`, `\e`, `-`, `\-`, `'`, `\(aq`, "`", `\(ga`, `^`, `\(ha`, `~`, `\(ti`)

// escape returns a line of text as roff shows it unchanged.
func escape(line string) string {
	if strings.HasPrefix(line, ".") { // else a request
		return `\&` + special.Replace(line)
	}
	return special.Replace(line)
}
