package archive

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/doozer/internal/input"
)

// readDump reads a file of doozer-journal (github.com/xb95/doozer-journal), a program for doozerd of 2012. It has an entry for
// each file at the start, and for each later change:
//
//	REV|set|PATH|VALUE
//	REV|del|PATH|
//
// Its last versions write the length of an entry before it, as 8 digits and a space. Before that, VALUE was a quoted Go string.
func readDump(text *bufio.Reader) (*State, error) {
	s := &State{Kind: "dump of doozer-journal"}
	next := countedEntry
	if start, _ := text.Peek(lengthDigits + 1); len(start) <= lengthDigits || start[lengthDigits] != ' ' {
		next = quotedEntry
		text = bufio.NewReader(input.ValidText(text))
	}
	files := map[string]client.Event{}
	for n := 1; ; n++ {
		entry, err := next(text)
		if errors.Is(err, io.EOF) {
			break
		}
		var ev client.Event
		if err == nil {
			ev, err = parseEntry(entry)
		}
		switch {
		case errors.Is(err, errEntry) && n == 1:
			return nil, errUnknownFormat
		case errors.Is(err, errEntry) || errors.Is(err, errDumpLines) || errors.Is(err, input.ErrEncoding) || errors.Is(err, io.ErrUnexpectedEOF):
			s.Damage = fmt.Errorf("entry %d: %w", n, err)
		case err != nil:
			return nil, err
		case ev.IsDel():
			delete(files, ev.Path)
		default:
			files[ev.Path] = ev
		}
		if s.Damage != nil {
			break
		}
		s.Rev = max(s.Rev, ev.Rev)
	}
	s.Files = InOrder(slices.Collect(maps.Values(files)))
	return s, nil
}

// Errors of entries that doozer-journal does not write.
var (
	errEntry     = errors.New("it is damaged")
	errDumpLines = errors.New("its line ends were changed, as if it were text")
)

// lengthDigits is how many digits the length of an entry has.
const lengthDigits = 8

// countedEntry reads an entry that begins with its length. The error is io.EOF at the end.
func countedEntry(text *bufio.Reader) (string, error) {
	var head [lengthDigits + 1]byte
	n, err := io.ReadFull(text, head[:])
	if errors.Is(err, io.ErrUnexpectedEOF) && isBlank(string(head[:n])) {
		err = io.EOF
	}
	if err != nil {
		return "", err
	}
	length, err := strconv.ParseUint(string(head[:lengthDigits]), 10, 31)
	if err != nil || head[lengthDigits] != ' ' {
		return "", errEntry
	}
	entry, err := io.ReadAll(io.LimitReader(text, int64(length)+1))
	switch {
	case err != nil:
		return "", err
	case len(entry) < int(length):
		return "", io.ErrUnexpectedEOF
	case len(entry) == int(length) || entry[length] == '\n': // only the last line feed may be missing
		return string(entry[:length]), nil
	case bytes.Contains(entry, []byte("\r")):
		return "", errDumpLines
	case !utf8.Valid(entry):
		return "", input.ErrEncoding
	}
	return "", errEntry
}

func isBlank(text string) bool { return strings.TrimSpace(text) == "" }

// quotedEntry reads an entry that is a line, and removes the quotes of its value.
func quotedEntry(text *bufio.Reader) (string, error) {
	line, err := text.ReadString('\n')
	for err == nil && isBlank(line) { // an editor has added it
		line, err = text.ReadString('\n')
	}
	if err != nil && (!errors.Is(err, io.EOF) || isBlank(line)) {
		return "", err
	}
	damage := errEntry
	if err != nil { // only the line feed may be missing
		damage = io.ErrUnexpectedEOF
	}
	quote := strings.IndexByte(line, '"')
	if quote < 0 {
		return "", damage
	}
	value, err := strconv.Unquote(strings.TrimRight(line[quote:], "\r\n"))
	if err != nil {
		return "", damage
	}
	return line[:quote] + value, nil
}

func parseEntry(entry string) (ev client.Event, err error) {
	fields := strings.SplitN(entry, "|", 4)
	if len(fields) < 4 {
		return ev, errEntry
	}
	ev.Path, ev.Body = fields[2], []byte(fields[3])
	switch fields[1] {
	case "set":
		ev.Flags = client.FlagSet
	case "del":
		ev.Flags = client.FlagDel
	default:
		return ev, errEntry
	}
	if ev.Rev, err = strconv.ParseInt(fields[0], 10, 64); err != nil {
		return ev, errEntry
	}
	return ev, nil
}
