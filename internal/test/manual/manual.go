// Package manual lets tests compare the manual in doc/ with the code.
package manual

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Says fails the test for each phrase that is not on a page. Line breaks in the page do not matter.
func Says(t testing.TB, page string, phrases ...string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root(t), "doc", page))
	if err != nil {
		t.Fatal(err)
	}
	for _, phrase := range phrases {
		if !strings.Contains(strings.Join(strings.Fields(string(text)), " "), phrase) {
			t.Errorf("doc/%s does not say: %s", page, phrase)
		}
	}
}

// root returns the directory of the repository, which has more than one module.
func root(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	for err == nil && dir != filepath.Dir(dir) {
		if _, missing := os.Stat(filepath.Join(dir, "doc", "hacking.md")); missing == nil {
			return dir
		}
		dir = filepath.Dir(dir)
	}
	t.Fatal("no manual above the test", err)
	return ""
}

// Number writes n as the manual does: 16,384.
func Number(n int) string {
	text := strconv.Itoa(n)
	for k := len(text) - 3; k > 0; k -= 3 {
		text = text[:k] + "," + text[k:]
	}
	return text
}

// MiB writes a number of bytes.
func MiB(bytes int) string { return fmt.Sprintf("%d MiB", bytes>>20) }

// Time writes a time in days, minutes or seconds. One minute is 60 seconds.
func Time(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d == time.Second:
		return "1 second"
	case d >= 2*day && d%day == 0:
		return fmt.Sprint(int64(d/day), " days")
	case d >= 2*time.Minute && d%time.Minute == 0:
		return fmt.Sprint(int64(d/time.Minute), " minutes")
	}
	return fmt.Sprint(d.Seconds(), " seconds")
}
