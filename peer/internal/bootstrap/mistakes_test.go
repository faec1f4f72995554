package bootstrap

import (
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/link"
)

func startedWith(t *testing.T, id string, list ...string) *Assembly {
	t.Helper()
	a, err := NewAssembly(AssemblyConfig{ID: id, Addr: id + ":1", Addrs: list, Logger: slog.New(slog.DiscardHandler)})
	assert.Equal(t, nil, err)
	return a
}

func TestRemedyNamesTheOtherList(t *testing.T) {
	a, b := startedWith(t, "a", "a:1", "b:1", "c:1"), startedWith(t, "b", "a:1", "b:1", "typo:1")
	a.Met("b:1", "b", "")
	b.Met("a:1", "a", "")
	for now := time.Duration(0); now <= 2*listTime; now += ResendEvery / 2 {
		for from, to := range map[*Assembly]*Assembly{a: b, b: a} {
			from.Tick(now)
			for _, n := range from.Ready() {
				to.Take(n)
			}
		}
	}
	assert.Equal(t, "start all hosts with the same -a: b:1 has another list, a:1,b:1,typo:1, and this host has a:1,b:1,c:1",
		a.Remedy(strings.Clone))
}

func TestRemedyNamesWhyAHostIsSilent(t *testing.T) {
	for want, cause := range map[string]error{
		"secret":                     &link.Refusal{Err: link.ErrSecret, Other: link.Remote{ID: "b"}},
		"the name of b:1 is unknown": &net.DNSError{IsNotFound: true},
	} {
		a := startedWith(t, "a", "a:1", "b:1", "c:1")
		a.Failed("b:1", net.ErrClosed) // an earlier cause must not hide the present one
		a.Failed("b:1", cause)
		assert.T(t, strings.Contains(a.Remedy(strings.Clone), want), a.Remedy(strings.Clone))
	}
}

func TestRemedyNamesAnUnusableJournal(t *testing.T) {
	a := startedWith(t, "a", "a:1")
	a.SetJournal(codec.Journal{})
	assert.Equal(t, "", a.Remedy(strings.Clone))
	a.SetJournal(codec.Journal{Damaged: true})
	assert.T(t, strings.Contains(a.Remedy(strings.Clone), "the journal of a:1 cannot be used"))
}
