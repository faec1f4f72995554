package ctl

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

func TestFileKeepsSession(t *testing.T) {
	s := Session{TTL: 4500 * time.Millisecond, Owner: "nightly on web1", Addr: "10.0.0.5:3306", Since: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Marked: true}
	assert.Equal(t, s, ParseSession(s.Append(nil)))
	assert.Equal(t, Session{TTL: DefaultTTL}, ParseSession(Session{TTL: DefaultTTL}.Append(nil)))
}

func TestOwnerCannotAddLines(t *testing.T) {
	s := ParseSession(Session{TTL: MaxTTL, Owner: "a\nmarked\nttl 3s", Addr: "b\rc"}.Append(nil))
	assert.Equal(t, Session{TTL: MaxTTL, Owner: "a marked ttl 3s", Addr: "b c"}, s)
}

func TestParseSessionAcceptsAnyContent(t *testing.T) {
	for _, body := range []string{"", "\n\n", "ttl", "ttl 1h", "ttl -3s", "since yesterday", "\x00\xff"} {
		assert.Equal(t, Session{TTL: DefaultTTL}, ParseSession([]byte(body)), body)
	}
}
