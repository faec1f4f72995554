package ctl

import (
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

func TestReportText(t *testing.T) {
	const text = "failing: check of hold /service/web/a on h1, pid 47, status 7, since 2026-03-01T02:00:00Z"
	r := Report{"hold", "check", "/service/web/a", "h1", 47, 7, time.Date(2026, 3, 1, 2, 0, 0, 0, time.UTC)}
	assert.Equal(t, text, r.String())
	got, ok := ReportIn(Session{Owner: text}.Append(nil))
	assert.Equal(t, []any{r, true}, []any{got, ok})
	got, _ = ParseReport(strings.Replace(text, "h1", "\x1b\u202e\xff", 1))
	assert.Equal(t, "���", got.Host)
	for _, other := range []string{"", "failing: on h1, pid 47", text + "\n", strings.Replace(text, "Z", "+24:00", 1)} {
		_, ok := ParseReport(other)
		assert.T(t, !ok, other)
	}

	r.Path, r.Host, r.Status = "/a/"+strings.Repeat("b", 4000), strings.Repeat("é\n ", 99), 0
	got, ok = ParseReport(r.String())
	assert.Equal(t, []any{true, MaxSessionText, "/a", 0}, []any{ok, len(r.String()), got.Root(), got.Status})
}
