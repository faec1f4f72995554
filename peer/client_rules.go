package peer

import (
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/warning"
	"github.com/ha/doozerd/peer/link"
)

// clientRules compares what the members ask of their clients. If a node asked for no secret where the other
// members do, anybody could use it to get in, and nobody would notice. So each member reports the differences,
// and such a node refuses clients that show no secret. It still is a member: a process that the others refuse
// keeps no data, and that data may be needed when the others are restarted.
//
// Only the loop may use it, except for the two atomic fields.
type clientRules struct {
	compared map[string]link.Comparison // by process id

	readingWithheld, writingWithheld atomic.Bool // from clients that show no secret
}

// maxCompared is how many comparisons with processes that are no members are kept.
const maxCompared = 256

// record notes how the rules of process id compare with ours. It reports whether they were unknown before.
func (d *clientRules) record(id string, c link.Comparison) bool {
	if d.compared == nil {
		d.compared = map[string]link.Comparison{}
	}
	_, known := d.compared[id]
	d.compared[id] = c
	return !known
}

// compare adds the differences between members to a status, and decides what to refuse to clients without a
// secret.
func (d *clientRules) compare(s *clusterstatus.Status) *clusterstatus.Status {
	if len(s.Members) == 0 {
		return s // this node has not joined yet
	}
	reading, writing := 0, 0 // number of voters that ask for a secret where this node does not
	voters := 1              // number of voters whose rules are known, this node included
	for _, m := range s.Members {
		c, known := d.compared[m.ID]
		if !known {
			continue
		}
		errs, warnings := differences(m.ID, m.Addr, c)
		s.Report(errs...)
		for _, w := range warnings {
			s.Warn(w.Kind, w.Text)
		}
		if m.Voter {
			voters++
			reading += count(c.Read == link.Stricter)
			writing += count(c.Write == link.Stricter)
		}
	}
	d.readingWithheld.Store(reading > 0 && 2*reading >= voters)
	d.writingWithheld.Store(writing > 0 && 2*writing >= voters)
	if d.readingWithheld.Load() || d.writingWithheld.Load() {
		s.Report("clients without a secret are refused here, because half of the voters or more ask for one")
	}
	d.forgetStrangers(s.Members)
	return s
}

func count(yes bool) int {
	if yes {
		return 1
	}
	return 0
}

func (d *clientRules) forgetStrangers(members []clusterstatus.Member) {
	if len(d.compared) > len(members)+maxCompared {
		maps.DeleteFunc(d.compared, func(id string, _ link.Comparison) bool {
			return !slices.ContainsFunc(members, func(m clusterstatus.Member) bool { return m.ID == id })
		})
	}
}

// differences describes how the rules of a member differ from ours. errs are mistakes; warnings are differences that
// are normal while an operator changes the settings host by host.
func differences(id, addr string, c link.Comparison) (errs []string, warnings []warning.Warning) {
	member := fmt.Sprintf("member %s at %s", id, ctl.Printable(addr))
	for _, p := range []struct {
		match         link.Match
		may, variable string
	}{
		{c.Write, "write", "DOOZER_RWSECRET"},
		{c.Read, "read", "DOOZER_ROSECRET"},
	} {
		switch p.match {
		case link.Laxer:
			errs = append(errs, fmt.Sprintf("%s asks for no secret to %s, and this one does: start it again with the same %s", member, p.may, p.variable))
		case link.Stricter:
			errs = append(errs, fmt.Sprintf("%s asks for a secret to %s, and this one does not: start this one again with the same %s", member, p.may, p.variable))
		case link.Different:
			errs = append(errs, fmt.Sprintf("%s asks for another secret to %s than this one: start one of them again with the %s of the other", member, p.may, p.variable))
		case link.Partial:
			text := fmt.Sprintf("%s does not accept the same secrets to %s as this one, but one of them: %s is being changed", member, p.may, p.variable)
			warnings = append(warnings, warning.Warning{Kind: warning.Secrets, Text: text})
		}
	}
	switch c.Certificate {
	case link.Laxer:
		text := member + " serves clients without a certificate, and this one does not: start it again with -tlsclients"
		warnings = append(warnings, warning.Warning{Kind: warning.TLS, Text: text})
	case link.Stricter:
		text := member + " serves no client without a certificate, and this one does: start this one again with -tlsclients"
		warnings = append(warnings, warning.Warning{Kind: warning.TLS, Text: text})
	}
	return errs, warnings
}

// Withheld reports what this node refuses to clients that show no secret, although it asks for none itself: at
// least half of the voters ask for one, or the users of the cluster were protected by one. Who may not read may not
// write either.
func (n *Node) Withheld() (reading, writing bool) {
	missing := n.missingSecrets()
	reading = missing.Reading || n.clientRules.readingWithheld.Load()
	return reading, reading || missing.Writing || n.clientRules.writingWithheld.Load()
}

// compareRules handles the result of comparing client rules with a process on a new link.
func (e *nodeState) compareRules(other link.Remote, c link.Comparison) {
	if !e.clientRules.record(other.ID, c) {
		return
	}
	errs, warnings := differences(other.ID, other.Addr, c)
	const msg = "a member asks its clients for other credentials than this one"
	for _, words := range errs {
		e.log.Warn(msg, "what", words)
	}
	for _, words := range warnings {
		e.log.Info(msg, "what", words)
	}
}
