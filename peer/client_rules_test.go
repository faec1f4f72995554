package peer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/peer/link"
)

// The node counts itself, and Status says what to do. So the first host on which an operator introduces a
// secret does not make the others refuse their clients.
func TestNodeWithoutSecretRefusesClientsIfHalfOfTheVotersAskForOne(t *testing.T) {
	strict, lax, old := link.Comparison{Read: link.Stricter}, link.Comparison{}, "" // old stands for the first release, which does not say
	for _, tt := range []struct {
		others   []any // voters
		observer any
		withheld bool
	}{
		{others: []any{strict}, withheld: true},
		{others: []any{strict, strict}, withheld: true},
		{others: []any{strict, lax}, withheld: false},
		{others: []any{strict, strict, lax}, withheld: true},
		{others: []any{strict, strict, lax, lax}, withheld: false},
		{others: []any{strict, old, old}, withheld: true},
		{others: []any{old, old}, withheld: false},
		{others: []any{lax, lax}, observer: strict, withheld: false},
		{others: []any{link.Comparison{Read: link.Partial}}, withheld: false},
		{others: []any{link.Comparison{Read: link.Different}}, withheld: false},
		{others: []any{link.Comparison{Read: link.Laxer}}, withheld: false},
	} {
		n := &Node{driver: driver{nodeState: new(nodeState)}}
		s := &clusterstatus.Status{Members: []clusterstatus.Member{{ID: "SELF", Self: true, Voter: true}}}
		add := func(asks any, voter bool) {
			id := fmt.Sprint("M", len(s.Members))
			s.Members = append(s.Members, clusterstatus.Member{ID: id, Addr: id + ":1", Voter: voter})
			if c, ok := asks.(link.Comparison); ok {
				n.clientRules.record(id, c)
			}
		}
		for _, asks := range tt.others {
			add(asks, true)
		}
		add(tt.observer, false)
		n.clientRules.compare(s)
		reading, writing := n.Withheld()
		assert.Equal(t, tt.withheld, reading, tt)
		assert.Equal(t, tt.withheld, writing, tt)
		assert.Equal(t, tt.withheld, strings.Contains(strings.Join(s.Trouble, "\n"), "clients without a secret are refused here"))
	}
}

func TestWritingIsWithheldAlone(t *testing.T) {
	n := &Node{driver: driver{nodeState: new(nodeState)}}
	n.clientRules.record("B", link.Comparison{Write: link.Stricter})
	n.clientRules.compare(&clusterstatus.Status{Members: []clusterstatus.Member{{ID: "A", Self: true, Voter: true}, {ID: "B", Voter: true}}})
	reading, writing := n.Withheld()
	assert.Equal(t, false, reading)
	assert.Equal(t, true, writing)

	// The other node was restarted with the settings of this one.
	n.clientRules.record("C", link.Comparison{})
	n.clientRules.compare(&clusterstatus.Status{Members: []clusterstatus.Member{{ID: "A", Self: true, Voter: true}, {ID: "C", Voter: true}}})
	_, writing = n.Withheld()
	assert.Equal(t, false, writing)
}

// A mistake is a problem. A difference that is normal during a change of the settings is only a hint, because
// the operator waits at each host until there are no problems.
func TestRuleDifferencesNameMemberAndRemedy(t *testing.T) {
	for _, tt := range []struct {
		c          link.Comparison
		wrong, odd string
	}{
		{link.Comparison{}, "", ""},
		{link.Comparison{Write: link.Laxer, Read: link.Stricter},
			"member B at b:1 asks for no secret to write, and this one does: start it again with the same DOOZER_RWSECRET\n" +
				"member B at b:1 asks for a secret to read, and this one does not: start this one again with the same DOOZER_ROSECRET", ""},
		{link.Comparison{Read: link.Different},
			"member B at b:1 asks for another secret to read than this one: start one of them again with the DOOZER_ROSECRET of the other", ""},
		{link.Comparison{Write: link.Partial, Certificate: link.Laxer}, "",
			"member B at b:1 does not accept the same secrets to write as this one, but one of them: DOOZER_RWSECRET is being changed\n" +
				"member B at b:1 serves clients without a certificate, and this one does not: start it again with -tlsclients"},
		{link.Comparison{Certificate: link.Stricter}, "",
			"member B at b:1 serves no client without a certificate, and this one does: start this one again with -tlsclients"},
	} {
		var d clientRules
		d.record("B", tt.c)
		s := d.compare(&clusterstatus.Status{Members: []clusterstatus.Member{{ID: "A", Self: true, Voter: true}, {ID: "B", Addr: "b:1"}}})
		assert.Equal(t, tt.wrong, strings.Join(s.Trouble, "\n"))
		assert.Equal(t, tt.odd, strings.Join(s.Advice, "\n"))
	}
}

func TestRulesOfNonMembersAreForgotten(t *testing.T) {
	var d clientRules
	d.record("B", link.Comparison{Read: link.Different})
	s := &clusterstatus.Status{Members: []clusterstatus.Member{{ID: "A", Self: true, Voter: true}, {ID: "B"}}}
	for k := range 2 * maxCompared {
		d.record(fmt.Sprint("X", k), link.Comparison{})
		d.compare(s)
		assert.T(t, len(d.compared) <= len(s.Members)+maxCompared)
	}
	assert.Equal(t, false, d.record("B", link.Comparison{}))
}
