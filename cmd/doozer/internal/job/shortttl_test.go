package job

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/clusterstatus"
)

func TestWarningForAShortTTL(t *testing.T) {
	voter := func(version string, trip time.Duration) clusterstatus.Member {
		return clusterstatus.Member{Addr: "10.0.0.2:8046", Voter: true, Version: version, RoundTrip: trip * time.Millisecond}
	}
	self := voter("1.18.0", 0)
	for name, test := range map[string]struct {
		members []clusterstatus.Member
		want    string
	}{
		"no members":        {nil, ""},
		"a single node":     {[]clusterstatus.Member{self}, ""},
		"one distant voter": {[]clusterstatus.Member{self, voter("1.18.0", 200), voter("1.18.0", 33)}, ""},
		"an old observer":   {[]clusterstatus.Member{self, {Version: "1.17.0"}}, ""},
		"a distant quorum": {[]clusterstatus.Member{self, voter("1.18.0", 200), voter("1.18.0", 34)},
			"a round trip to the quorum takes 34ms, so a failing node may end a holder with -ttl 1s: use at least 2s"},
		"an old voter": {[]clusterstatus.Member{self, voter("1.17.0", 1)},
			"10.0.0.2:8046 runs doozerd 1.17.0: until it is upgraded, a failing node may end a holder with -ttl 1s, and a dead holder may keep its file as with -ttl 3s"},
	} {
		assert.Equal(t, test.want, shortTTLWarning(time.Second, test.members), name)
	}
}
