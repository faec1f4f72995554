package cause

import (
	"testing"

	"github.com/bmizerany/assert"
)

func TestClaimPassesOnNoText(t *testing.T) {
	for text, want := range map[string]Cause{
		"stopped":                  {Kind: Stopped},
		"exit=37":                  {Exited, "37"},
		"signal=009":               {Signaled, "9"},
		"released=broken by admin": {Kind: Released},
		"":                         {},
		"broken":                   {},
		"broken=admin":             {},
		"broken by admin":          {},
		"expired=1s":               {},
		"recovery":                 {},
		"exit":                     {},
		"exit=256":                 {},
		"exit=-1":                  {},
		"exit=1#broken=admin":      {},
	} {
		assert.Equal(t, want, ParseClaim(text), text)
	}
}

func TestEncodingKeepsAnyDetail(t *testing.T) {
	for _, c := range []Cause{{}, {Kind: Killed}, {Broken, "a=b#c"}, {Broken, "fe80::1"}, {"later", "kind"}} {
		assert.Equal(t, c, Parse(c.Encode()))
	}
}

func TestMarkWithoutANameBlamesNobody(t *testing.T) {
	assert.Equal(t, "broken", Cause{Kind: Broken}.String())
}
