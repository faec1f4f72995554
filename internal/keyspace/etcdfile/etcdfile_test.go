package etcdfile

import (
	"testing"

	"github.com/bmizerany/assert"
)

func TestNameOfKey(t *testing.T) {
	for key, name := range map[string]string{
		"/service/demo/leader": ":service:demo:leader",
		"a:b":                  "a%3Ab",
		"100 %\x00":            "100%20%25%00",
	} {
		assert.Equal(t, name, Name([]byte(key)))
	}
	for _, other := range []string{"", "%", "a%3", "a%3a", "a%2F", "a%61"} { // no key has such a file
		_, ok := Key(other)
		assert.Equal(t, false, ok, other)
	}
}

func TestFirstPath(t *testing.T) {
	for path, first := range map[string]string{
		Dir + ":a":    Dir + ":a",
		Dir + ":a%":   Dir + ":a",
		Dir + "%zz%":  Dir + "%zz%",
		"/config/50%": "/config/50%",
	} {
		assert.Equal(t, first, FirstPath(path))
	}
}

// A question about any directory calls FirstPath for each key of a large delete.
func TestFirstPathDoesNotDecodeAFirstName(t *testing.T) {
	path := Dir + Name([]byte("/registry/services/endpoints/default/web:8080"))
	assert.Equal(t, 0.0, testing.AllocsPerRun(10, func() { FirstPath(path) }))
}
