package main

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/wire"
)

func TestURIOfAddress(t *testing.T) {
	for given, want := range map[string]string{
		"db1":             "db1:8046",
		"db1.example.":    "db1.example.:8046",
		"10.0.0.5":        "10.0.0.5:8046",
		"::1":             "[::1]:8046",
		"db1:80":          "db1:80",
		"[::1]:80":        "[::1]:80",
		"doozer:?ca=db1":  "db1:8046",
		"doozer:?ca=a:80": "a:80",
		"a&sk=b":          "a:8046",
		" a &sk=b":        "a:8046",
		"sk=b":            "127.0.0.1:8046",
	} {
		u, err := client.ParseURI(wire.ExpandURI(given))
		assert.Equal(t, nil, err, given)
		assert.Equal(t, []string{want}, u.Addrs)
	}
	for _, given := range []string{"", "doozer:", "db1:", "db1:http", "http://db1/", "a&b=c", "&sk=b"} {
		assert.Equal(t, given, wire.ExpandURI(given))
	}
}

// A shell drops an empty variable, so that the next option takes the place of the value.
func TestNoOptionTakesAnotherAsItsValue(t *testing.T) {
	for _, command := range []string{"", "undo", "del", "lock", "grant"} {
		cmd, _ := lookup(command)
		flags := defaultOptions(env{}).flagsBehind(cmd)
		flags.VisitAll(func(first *flag.Flag) {
			placeholder, _ := flag.UnquoteUsage(first)
			flags.VisitAll(func(second *flag.Flag) {
				line := fmt.Sprintf("%s -%s -%s", command, first.Name, second.Name)
				_, err := parse(env{args: strings.Fields(line)})
				isRefused := strings.HasPrefix(fmt.Sprint(err), "-"+first.Name+" needs a value")
				assert.Equal(t, placeholder != "" && first.Name != "body", isRefused, line, err)
			})
		})
	}
	for line, isValid := range map[string]bool{
		"undo /app -journal -n": false, "undo -journal=-n /app": true, "get -r -1 /app": true, "lock /l echo -journal -n": true,
	} {
		_, err := parse(env{args: strings.Fields(line)})
		assert.Equal(t, isValid, err == nil, line, err)
	}
}
