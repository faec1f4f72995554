package main

import (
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
