// Package cmdline parses the options of both programs. Unlike package flag, it never lets an option take the next option
// as its value. A shell drops an empty variable, so "-journal $EMPTY -durable" would otherwise turn off durable writes.
package cmdline

import (
	"flag"
	"fmt"
	"slices"
	"strings"
)

// Parse is f.Parse, but fails if the word in the place of a value is itself an option of f. The form -name=value allows
// any value, and so do the options named in freeText.
func Parse(f *flag.FlagSet, args []string, freeText ...string) error {
	for i := 0; i+1 < len(args); i++ {
		option := f.Lookup(optionName(args[i]))
		if option == nil {
			break // f.Parse stops here, too
		}
		if IsBool(option) || strings.Contains(args[i], "=") {
			continue
		}
		i++
		next := optionName(args[i])
		isOption := f.Lookup(next) != nil || next == "help" // package flag implies -help
		if isOption && !slices.Contains(freeText, option.Name) {
			return fmt.Errorf("-%s needs a value, but is followed by the option -%s. Is a variable empty? For a value that looks like an option, write -%[1]s=VALUE",
				option.Name, next)
		}
	}
	return f.Parse(args)
}

// optionName returns the name in -name, --name or -name=value, and "" for a word without a hyphen in front.
func optionName(word string) string {
	rest, hasHyphen := strings.CutPrefix(word, "-")
	if !hasHyphen {
		return ""
	}
	name, _, _ := strings.Cut(strings.TrimPrefix(rest, "-"), "=")
	return name
}

// IsBool reports whether an option needs no value.
func IsBool(option *flag.Flag) bool {
	value, ok := option.Value.(interface{ IsBoolFlag() bool })
	return ok && value.IsBoolFlag()
}

// Format returns the words from which [Parse] reads an option with the given value.
func Format(name, value string) []string {
	if strings.HasPrefix(value, "-") {
		return []string{"-" + name + "=" + value}
	}
	return []string{"-" + name, value}
}
