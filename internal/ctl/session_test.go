package ctl

import (
	"strings"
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

// Release 1.17.0 reads only the line "ttl", and takes a value below 3 s for 10 s. It would then grant ten times too much.
func TestShortSessionPassesForOneOfThreeSeconds(t *testing.T) {
	body := Session{TTL: time.Second}.Append(nil)
	assert.T(t, strings.HasPrefix(string(body), "ttl 3s\n"), string(body))
	assert.Equal(t, time.Second, ParseSession(body).TTL)
	assert.Equal(t, []time.Duration{2 * time.Second, 0, 0}, []time.Duration{Waiver(time.Second), Waiver(MinTTL), Waiver(MaxTTL)})
	for _, body := range []string{"short 1s\n", "ttl 1s\n", "ttl 10s\nshort 1s\n"} {
		assert.Equal(t, DefaultTTL, ParseSession([]byte(body)).TTL, body)
	}
	assert.Equal(t, MinTTL, ParseSession([]byte("ttl 3s\nshort 1ms\n")).TTL)
}
