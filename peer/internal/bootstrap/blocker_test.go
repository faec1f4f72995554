package bootstrap

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/link"
)

// founds reports whether A proposes a founding within d. The others promise every ballot.
func (m *meeting) founds(d time.Duration) bool {
	for end := m.now + d; m.now < end; m.Tick(m.raw + turnEvery) {
		for _, n := range m.Ready() {
			switch n.Assemble.Kind {
			case codec.AssemblePrepare:
				m.promise(n.Assemble.Ballot, nil, strings.ToLower(n.To)+":1")
			case codec.AssembleAccept:
				return true
			}
		}
	}
	return false
}

// soon is enough time to found a cluster if nothing prevents it.
const soon = 15 * time.Second

// This is the example of the manual: two of three hosts are restarted with another secret, and the third one
// has the data.
func TestMemberWithAnotherSecretPreventsFounding(t *testing.T) {
	for _, membership := range []link.Membership{link.Member, link.MembershipUnknown} {
		t.Run(membership.String(), func(t *testing.T) {
			m := newMeeting(t)
			m.RefusedBy("e:1", membership, link.ErrSecret)
			assert.T(t, !m.founds(time.Hour))
			m.Failed("e:1", link.ErrTimeout) // the member may only be cut off
			assert.T(t, !m.founds(time.Hour))
			m.Refused("e:1")
			assert.T(t, m.founds(soon))
		})
	}
}

// A process without a cluster that cannot join this one counts like a silent one.
func TestRefusedProcessWithoutClusterDelaysFoundingForPatience(t *testing.T) {
	m := newMeeting(t)
	m.RefusedBy("e:1", link.NoMember, link.ErrSecret)
	assert.T(t, !m.founds(m.config.Patience-time.Second))
	assert.T(t, m.founds(soon))
}

// The member was restarted, so the data is gone. It still has another secret.
func TestPatienceStartsWhenBlockerIsReplaced(t *testing.T) {
	m := newMeeting(t)
	m.RefusedBy("e:1", link.Member, link.ErrSecret)
	assert.T(t, !m.founds(time.Hour))
	m.RefusedBy("e:1", link.NoMember, link.ErrSecret)
	assert.T(t, !m.founds(m.config.Patience-time.Second))
	assert.T(t, m.founds(soon))
}

func TestRestartWithOurSecretRemovesBlocker(t *testing.T) {
	m := newMeeting(t)
	m.RefusedBy("e:1", link.Member, link.ErrSecret)
	m.InboundRefused("e:1", link.Member, link.ErrSecret)
	assert.T(t, !m.founds(soon))
	m.says("e:1", codec.Assemble{Kind: codec.AssembleGreeted})
	assert.T(t, m.founds(soon))
}

// E is out of reach for this process, but B knows that E is a member.
func TestBlockerOfAnotherProcessPreventsFounding(t *testing.T) {
	m := newMeeting(t)
	m.Failed("e:1", link.ErrTimeout)
	m.says("b:1", codec.Assemble{Kind: codec.AssembleGreeted, BlockedBy: "e:1"})
	assert.T(t, !m.founds(time.Hour))
	assert.T(t, m.until(codec.AssembleGreet) != nil) // A asks whether B still is blocked
	m.says("b:1", codec.Assemble{Kind: codec.AssembleGreeted})
	assert.T(t, m.founds(soon))
}

// It answers with the address of the blocker instead.
func TestBlockedProcessNeitherPromisesNorAccepts(t *testing.T) {
	m := newMeeting(t)
	m.RefusedBy("e:1", link.Member, link.ErrSecret)
	m.Ready()
	for _, asked := range []codec.Assemble{
		{Kind: codec.AssemblePrepare, Ballot: 1001},
		{Kind: codec.AssembleAccept, Ballot: 1001, Value: foundingBy("a:1", "b:1", "c:1")},
	} {
		m.says("b:1", asked)
		said := m.Ready()
		assert.Equal(t, 1, len(said))
		assert.Equal(t, codec.AssembleGreeted, said[0].Assemble.Kind)
		assert.Equal(t, "e:1", said[0].Assemble.BlockedBy)
	}
	assert.Equal(t, ballotValue{}, m.accepted)
}

// A member appears during a ballot: before enough processes have promised, or before enough have accepted.
func TestLateBlockerStopsFounding(t *testing.T) {
	m := newMeeting(t)
	ballot := m.until(codec.AssemblePrepare).Ballot
	m.promise(ballot, nil, m.addrs[1:4]...)
	m.InboundRefused("f:1", link.Member, link.ErrSecret)
	m.promise(ballot, nil, "e:1")
	assert.T(t, !m.founds(m.config.Patience-time.Second))

	ballot = m.until(codec.AssemblePrepare).Ballot
	m.promise(ballot, nil, m.addrs[1:]...)
	assert.T(t, m.until(codec.AssembleAccept) != nil)
	m.InboundRefused("f:1", link.Member, link.ErrSecret)
	for _, addr := range m.addrs[1:] {
		m.says(addr, codec.Assemble{Kind: codec.AssembleAccepted, Ballot: ballot})
	}
	assert.Equal(t, (*Outcome)(nil), m.Result())
	assert.T(t, !m.founds(m.config.Patience-time.Second))
}

// A blocked process asks all others repeatedly, because one of them may have joined a cluster.
func TestBlockedProcessStillJoins(t *testing.T) {
	m := newMeeting(t)
	m.RefusedBy("e:1", link.Member, link.ErrSecret)
	m.Ready()
	assert.T(t, m.until(codec.AssembleGreet) != nil)
	m.says("b:1", codec.Assemble{Kind: codec.AssembleMember, Cluster: "theirs"})
	assert.Equal(t, &Outcome{Cluster: "theirs", Via: "B"}, m.Result())
}

// An observer that is in no list has the data, and dials the addresses of the members that it has lost. They
// refuse it.
func TestUnlistedMemberIsBlocker(t *testing.T) {
	m := newMeeting(t)
	m.InboundRefused("f:1", link.NoMember, link.ErrSecret)
	m.InboundRefused("b:1", link.Member, link.ErrSecret) // B answered at that address that it is no member
	assert.Equal(t, "", m.blocker())
	for range 100 {
		m.InboundRefused("f:1", link.Member, link.ErrSecret)
		assert.T(t, !m.founds(soon))
	}
	assert.T(t, !m.founds(m.config.Patience-soon-time.Second))
	assert.T(t, m.founds(2*soon))
}

// This process cannot dial a listed member, but the member can dial this process.
func TestListedMemberThatDialsIsBlockerUntilGone(t *testing.T) {
	m := newMeeting(t)
	m.Failed("e:1", link.ErrTimeout)
	m.InboundRefused("e:1", link.Member, link.ErrSecret)
	assert.Equal(t, "e:1", m.blocker())
	m.Refused("e:1")
	assert.Equal(t, "", m.blocker())
}

// Two members dial this process, and one of them is listed. When that one has ended, the other one dials again
// within a second.
func TestEndedBlockerDoesNotHideAnother(t *testing.T) {
	m := newMeeting(t)
	assert.T(t, m.until(codec.AssemblePrepare) != nil)
	m.RefusedBy("e:1", link.Member, link.ErrSecret)
	m.InboundRefused("f:1", link.Member, link.ErrSecret)
	m.InboundRefused("e:1", link.Member, link.ErrSecret)
	assert.T(t, !m.founds(soon))
	m.Refused("e:1")
	assert.T(t, !m.founds(time.Second))
	m.InboundRefused("f:1", link.Member, link.ErrSecret)
	assert.T(t, !m.founds(m.config.Patience-time.Second))
}

// The list may contain the same process under two names.
func TestOwnAddressUnderAnotherNameDoesNotDelayFounding(t *testing.T) {
	m := newMeeting(t)
	m.Failed("e:1", nil)
	m.DialledSelf("e:1")
	assert.T(t, m.founds(soon))
}

// The limit holds however often processes dial, and whatever addresses they give.
func TestBlockerLogIsRateLimited(t *testing.T) {
	m := newMeeting(t)
	var log strings.Builder
	m.config.Logger = slog.New(slog.NewTextHandler(&log, nil))
	for k := range 600 { // one second each
		m.Tick(m.raw + time.Second)
		m.now = m.raw
		m.RefusedBy("e:1", link.Member, fmt.Errorf("%w, at %d", link.ErrSecret, k))
		m.InboundRefused(fmt.Sprint("f:", k), link.Member, link.ErrSecret)
	}
	lines := strings.Split(strings.TrimSpace(log.String()), "\n")
	assert.Equal(t, 2*int(10*time.Minute/reminderInterval), len(lines))
	assert.T(t, strings.Contains(lines[0], `It has the data, so do not stop it`), lines[0])
	assert.T(t, strings.Contains(lines[0], `addr=e:1 cause="the secret is not proven, at 0" remedy="restart the node that has not joined, with the members' secret or with both (NEW--or--OLD). If the members have no secret, introduce the first one with SECRET--or-none"`), lines[0])
}

// Two processes of which only one uses TLS find different causes in turn.
func TestCausesInTurnAreRateLimited(t *testing.T) {
	var r Reminder
	logged := 0
	for k := range 600 { // one second each
		if r.Due(time.Duration(k)*time.Second, fmt.Sprint(k%2)) {
			logged++
		}
	}
	assert.Equal(t, 2*int(10*time.Minute/reminderInterval), logged)

	for k := range 10 * maxReminders {
		assert.T(t, r.Due(time.Hour, fmt.Sprint(k)))
		assert.T(t, len(r.logged) <= maxReminders)
	}
}

func TestLogNamesHostsThatAreMissing(t *testing.T) {
	m, text := newMeeting(t), &bytes.Buffer{}
	m.config.Logger = slog.New(slog.NewTextHandler(text, nil))
	for _, addr := range []string{"b:1", "c:1", "d:1"} {
		m.Refused(addr)
	}
	for range 10 * warnTime / turnEvery {
		m.Tick(m.raw + turnEvery)
	}
	assert.Equal(t, 1, strings.Count(text.String(), `missing="[b:1 c:1 d:1]" needed=3 of=5`), text.String())
	m.Met("b:1", "B", "")
	for range 10 * warnTime / turnEvery {
		m.Tick(m.raw + turnEvery)
	}
	assert.Equal(t, 1, strings.Count(text.String(), "missing="), text.String())
}

// Processes may take over the lists of others. Only a difference that stays is the mistake of an operator.
func TestLogNamesListThatStaysDifferent(t *testing.T) {
	m, text := newMeeting(t), &bytes.Buffer{}
	m.config.Logger = slog.New(slog.NewTextHandler(text, nil))
	said := func(list string) int {
		m.Take(codec.Note{Kind: codec.Assembling, From: "B", To: "A", Assemble: &codec.Assemble{Kind: codec.AssembleGreeted, Addr: "b:1", List: list}})
		return strings.Count(text.String(), "another list of addresses")
	}
	wait := func() {
		for range 2 * warnTime / turnEvery {
			m.Tick(m.raw + turnEvery)
		}
	}
	assert.Equal(t, 0, said("a:1 b:1"))
	assert.Equal(t, 0, said(m.list()))
	wait()
	assert.Equal(t, 0, said("a:1 b:1"))
	wait()
	assert.Equal(t, 1, said("a:1 b:1"))
}
