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
