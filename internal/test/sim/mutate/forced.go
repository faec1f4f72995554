package main

import (
	_ "embed"
	"regexp"
	"strconv"
	"strings"
)

// forcedFile has lines like those of noticedFile, but each rule there defines its own mutation. For example,
// "consensus revocation.find `!ok` true" forces that condition to true. "`!ok` 2/3" would be the second of three.
const forcedFile = "internal/test/sim/mutate/forced.txt"

//go:embed forced.txt
var forcedLines string

var forcedRule = regexp.MustCompile("^(\\S+) (\\S+) `(.+)` (?:([1-9]\\d*)/(\\d+) )?(true|false)$")

// forcedConditions returns the mutations of forcedFile. A forced condition is still evaluated, so it keeps its effects.
func forcedConditions() (forced []mutation) {
	for line := range strings.Lines(forcedLines) {
		_, rule, _ := strings.Cut(strings.TrimSpace(line), "\t")
		parts := forcedRule.FindStringSubmatch(rule)
		if parts == nil {
			panic(forcedFile + " has a malformed line: " + line)
		}
		c := replace(parts[3], "($) && false || "+parts[6])
		c.occurrence, _ = strconv.Atoi(parts[4])
		c.occurrences, _ = strconv.Atoi(parts[5])
		forced = append(forced, one(rule, in(parts[1], parts[2], c)))
	}
	return forced
}
