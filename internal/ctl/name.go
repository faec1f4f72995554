package ctl

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
)

// The files that tell the name of a cluster.
const (
	NamePath = "/ctl/name"
	NSDirs   = "/ctl/ns/" // has a directory for each name, with a file for each voter
)

// IsNamed reports whether a file can belong to a cluster of this name.
func IsNamed(path string, body []byte, name string) bool {
	return path != NamePath || string(body) == name
}

// ListsVoterOf reports whether the file at path is the entry of a voter of a cluster of this name.
func ListsVoterOf(path, name string) bool { return strings.HasPrefix(path, NSDirs+name+"/") }

// Printable returns a text that any client may have written to /ctl, quoted and shortened if it does not fit into a
// sentence.
func Printable(text string) string {
	if len(text) > maxPlain || strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsGraphic(r) }) {
		return strconv.QuoteToGraphic(fmt.Sprintf("%.*s", maxQuoted, text))
	}
	return text
}

// Limits of Printable: maxPlain is enough for every address; of a longer or unprintable text, maxQuoted
// characters are shown.
const (
	maxPlain  = 264 // bytes
	maxQuoted = 64
)
