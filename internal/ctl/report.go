package ctl

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"
)

// A Report says that a step of a command keeps failing. It is the owner text of a session without files, so it ends with
// its process. It must not contain the output of a step or the text of an error, which may have secrets.
type Report struct {
	Command string    `json:"command"`          // hold, elect or render
	Step    string    `json:"step"`             // check; for hold also register; for render also source, template, write or reload
	Path    string    `json:"path"`             // a path or a glob
	Host    string    `json:"host,omitempty"`   // as it calls itself
	PID     int       `json:"pid,omitempty"`    // of doozer
	Status  int       `json:"status,omitempty"` // the exit status of the step; 0: it has none
	Since   time.Time `json:"since"`            // by the clock of the host
}

const (
	reportPrefix  = "failing: "
	maxReportHost = 64 // bytes
)

var reportPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^` + reportPrefix +
		`([a-z]+) of ([a-z]+) (/\S*) on (\S+), pid (\d{1,9})(?:, status (\d{1,3}))?, since (\S+)$`)
})

// String returns the owner text. A path that does not fit into MaxSessionText is cut, and ends in **.
func (r Report) String() string {
	head := fmt.Sprintf("%s%s of %s ", reportPrefix, r.Step, r.Command)
	tail := fmt.Sprintf(" on %s, pid %d", cut(oneWord(cmp.Or(r.Host, "?")), maxReportHost), r.PID)
	if r.Status > 0 {
		tail += fmt.Sprintf(", status %d", r.Status)
	}
	tail += ", since " + r.Since.UTC().Format(time.RFC3339)
	path, room := oneWord(r.Path), MaxSessionText-len(head)-len(tail)
	if len(path) > room {
		path = strings.TrimRight(cut(path, room-len("**")), "*") + "**"
	}
	return head + path + tail
}

// ParseReport reads an owner text. Any client may have written the text, so unprintable characters are replaced.
func ParseReport(owner string) (r Report, ok bool) {
	match := reportPattern().FindStringSubmatch(owner)
	if match == nil {
		return r, false
	}
	since, err := time.Parse("2006-01-02T15:04:05Z", match[7]) // JSON cannot encode every other time zone
	r = Report{Step: match[1], Command: match[2], Path: oneWord(match[3]), Host: oneWord(match[4]), Since: since}
	r.PID, _ = strconv.Atoi(match[5])    // it is a number
	r.Status, _ = strconv.Atoi(match[6]) // 0 if there is none
	return r, err == nil
}

// ReportIn is ParseReport for the file of a session. It allocates nothing for other sessions.
func ReportIn(body []byte) (r Report, ok bool) {
	owner := field(body, "\nowner ")
	if !bytes.HasPrefix(owner, []byte(reportPrefix)) {
		return r, false
	}
	return ParseReport(string(owner))
}

// Root returns the path, or for a glob the directory that has all its files.
func (r Report) Root() string {
	wildcard := strings.IndexAny(r.Path, "*?")
	if wildcard < 0 {
		return r.Path
	}
	return r.Path[:max(1, strings.LastIndexByte(r.Path[:wildcard], '/'))]
}

func oneWord(text string) string {
	return strings.Map(func(r rune) rune {
		if r == ' ' || !unicode.IsPrint(r) {
			return unicode.ReplacementChar
		}
		return r
	}, text)
}

func cut(text string, limit int) string {
	return strings.ToValidUTF8(text[:max(0, min(len(text), limit))], "")
}
