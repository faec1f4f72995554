package recovery

import (
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/peer/codec"
)

// Of any two claims, at most one outranks the other. Otherwise their hosts would wait for each other.
func TestOneClaimOutranksTheOther(t *testing.T) {
	data := func(cluster string, rev int64, origin string) *codec.Journal {
		return &codec.Journal{Cluster: cluster, Rev: rev, Origin: origin, Memory: true}
	}
	lost := data("LOST", 7, "")
	for _, row := range []struct {
		what          string
		first, second *codec.Journal
		hosts, others string
		outranks      bool
	}{
		{"newer data", data("LOST", 8, ""), lost, "a", "a b c", true},
		{"data of a cluster that has gone on", data("NEXT", 1, "LOST 7\n"), lost, "a", "a b c", true},
		{"data, and none", lost, nil, "a", "a b c", true},
		{"the longer list", lost, lost, "a b c", "y z", true},
		{"the later one of two lists", lost, lost, "a c", "a b", true},
		{"two lists without data", nil, nil, "a b", "c", true},
		{"the same", lost, lost, "a b", "a b", false},
		{"data of unrelated clusters", lost, data("OTHER", 9, ""), "a b", "c", false},
	} {
		first, second := Claim{row.first, strings.Fields(row.hosts)}, Claim{row.second, strings.Fields(row.others)}
		assert.Equal(t, row.outranks, first.Outranks(second), row.what)
		assert.T(t, !second.Outranks(first), row.what)
	}
}
