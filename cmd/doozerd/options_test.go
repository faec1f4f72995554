package main

import (
	"bytes"
	"errors"
	"flag"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

func optionsOf(t *testing.T, args ...string) *options {
	t.Helper()
	o, err := parse(args, func(string) string { return "" })
	assert.Equal(t, nil, err)
	return o
}

func TestLogOptions(t *testing.T) {
	for _, c := range []struct{ format, level, want string }{
		{"text", "info", "level=INFO msg=two\nlevel=WARN msg=three\n"},
		{"json", "warn", `{"level":"WARN","msg":"three"}` + "\n"},
		{"text", "error", ""},
		{"text", "debug", "level=DEBUG msg=one\nlevel=INFO msg=two\nlevel=WARN msg=three\n"},
	} {
		var b bytes.Buffer
		log := optionsOf(t, "-log-format", c.format, "-log-level", c.level).logger(&b)
		log.Debug("one")
		log.Info("two")
		log.Warn("three")
		assert.Equal(t, c.want, withoutTimes(b.String()))
	}
}

func withoutTimes(log string) string {
	var b strings.Builder
	for line := range strings.Lines(log) {
		if _, rest, ok := strings.Cut(line, `,"level"`); ok {
			line = `{"level"` + rest
		} else {
			_, line, _ = strings.Cut(line, " ")
		}
		b.WriteString(line)
	}
	return b.String()
}

func TestAttachAddressesWithCommas(t *testing.T) {
	assert.Equal(t, []string{"a:1", "b:2", "c:3"}, optionsOf(t, "-a", "a:1,b:2", "-a", "c:3").Attach)
}

func TestArgumentsHideSecret(t *testing.T) {
	for _, args := range [][]string{
		{"-b", "doozer:?ca=a:1&sk=s3cret&ca=b"}, {"-b=doozer:?sk=s3cret&ca=a:1&ca=b"}, {"-b", "a:1, b&sk=s3cret"},
	} {
		o, err := parse(args, func(string) string { return "" })
		assert.Equal(t, nil, err)
		o.hideSecret(args)
		shown := strings.Join(args, "=")
		assert.Equal(t, "-b=doozer:?ca=a:1&ca=b:8046", shown)
		assert.T(t, strings.Contains(o.Boot, "s3cret"))
	}
}

// Somebody who means 30 days must not lose all old segments after 30 seconds.
func TestAgeOfJournalNeedsAUnit(t *testing.T) {
	_, err := parse([]string{"-journal", "j", "-journal-maxage", "30"}, func(string) string { return "" })
	assert.T(t, err != nil && strings.Contains(err.Error(), "such as 30d"), err)
	assert.Equal(t, 30.0*24, optionsOf(t, "-journal", "j", "-journal-maxage", "30d").JournalMaxAge.Hours())
}

func TestBlanksInListsAreIgnored(t *testing.T) {
	o := optionsOf(t, "-a", "db1, db2 ,\tdb3", "-web-name", " a, b")
	assert.Equal(t, [][]string{{"db1", "db2", "db3"}, {"a", "b"}}, [][]string{o.Attach, o.WebName})
}

// A shell drops an empty variable, so that the next option takes the place of the value.
func TestNoOptionTakesAnotherAsItsValue(t *testing.T) {
	flags := defaultOptions().flags()
	flags.VisitAll(func(first *flag.Flag) {
		placeholder, _ := flag.UnquoteUsage(first)
		flags.VisitAll(func(second *flag.Flag) {
			args := []string{"-" + first.Name, "-" + second.Name}
			_, err := parse(args, func(string) string { return "" })
			isRefused := errors.Is(err, errUsage) && strings.HasPrefix(err.Error(), args[0]+" needs a value")
			assert.Equal(t, placeholder != "", isRefused, args, err)
		})
	})
	assert.Equal(t, "-durable", optionsOf(t, "-journal=-durable").Journal)
}
