package disks

import (
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
)

// answer lets hosts report and confirm all that is applied. A word such as "c@d" is the disk c on the host d. All have
// the hosts with the letters of list in -a.
func (v *voter) answer(disks, list string) {
	v.rounds.last++
	hosts := strings.Join(strings.Split(list, ""), ":1 ") + ":1"
	for word := range strings.FieldsSeq(disks) {
		disk, host, _ := strings.Cut(word+":1", "@")
		v.NoteJournal(codec.JournalReport{Name: host, Disk: disk, Host: host, Hosts: hosts, Cluster: "C", Stored: v.Applied()})
		v.noteConfirmation(host, codec.Confirmation{Round: v.rounds.last, Disk: disk, Durable: true})
	}
	v.report("", 0)
}

func TestDiskCountsOnlyAtItsListedAddress(t *testing.T) {
	v := newVoter()
	v.set(ctl.QuorumPath, recordWith(ctl.QuorumOn, "abc", ""))
	for now := time.Second; now < time.Hour; now += time.Second {
		v.SetTime(now, now)
		v.answer("a@a b@d c@e", "ade")
		assert.Equal(t, []any{int64(0), false}, []any{v.Committed(), v.isConfirmed(1)}, now)
	}
}

func TestListOfTheNewHostDecidesAMove(t *testing.T) {
	for _, c := range []struct {
		what, record, disks, list string
		want                      string // the hosts of the next list, in the order of the disks
	}{
		{"a move", "abc", "a@a b@b c@d", "abd", "abd"},
		{"the original answers", "abc", "a@a b@b c@c c@d", "abd", ""},
		{"a clone beside its restarting original", "abc", "a@a b@b c@d", "abcd", ""},
		{"a clone with a list of its own", "abc", "a@a b@b c@f", "def", ""},
		{"a clone that lists another one", "abc", "a@a b@b c@f", "aef", ""},
		{"two move", "abcde", "a@a b@b c@c d@f e@g", "abcfg", "abcfg"},
		{"two are exchanged", "abcde", "a@a b@b c@c d@e e@d", "abcde", "abced"},
		{"to the address of a lost disk", "abcde", "a@a b@b c@c e@d", "abcdf", "abced"},
	} {
		v := newVoter()
		v.set(ctl.QuorumPath, recordWith(ctl.QuorumOn, c.record, ""))
		v.answer(c.disks, c.list)
		q := v.nextRecord()
		assert.Equal(t, v.record.Current, q.Current, c.what)
		assert.Equal(t, c.want, strings.ReplaceAll(strings.Join(q.Hosts().Next, ""), ":1", ""), c.what)
		assert.Equal(t, strings.HasPrefix(c.what, "a clone"), len(v.BlockedMoves()) > 0, c.what)
	}
}

// The mark of a copy has the address of the original until the node has rewritten it.
func TestCopyDoesNotReportAsItsOriginal(t *testing.T) {
	v := newVoter()
	v.Config.Addr = "d:1"
	v.NoteMark(Mark{ID: "c"})
	rev := v.set(ctl.QuorumPath, recordWith(ctl.QuorumOn, "abc", ""))
	v.report("bc", rev)
	assert.Equal(t, int64(0), v.Committed())

	v.NoteMark(Mark{ID: "new"}) // while a report was on its way
	v.NoteOwnJournal(codec.JournalReport{Name: "c", Disk: "c", Host: "c:1", Cluster: "C", Stored: rev})
	assert.Equal(t, int64(0), v.NextCommit())
}

// Otherwise the original and its copy would both give up their identity.
func TestDiskOfEitherListKeepsItsIdentity(t *testing.T) {
	v := newVoter()
	v.set(ctl.QuorumPath, strings.Replace(recordWith(ctl.QuorumOn, "abc", "abc"), "next a a:1", "next a d:1", 1))
	v.noteConfirmation("d:1", codec.Confirmation{Round: 1, Disk: "a"})
	assert.Equal(t, "", v.CopiedDisk())
}

// The disk a is on the host x. The names y and z lead to the hosts b and c, and v leads to a stranger.
func TestMovingHostResolvesAliases(t *testing.T) {
	aliases := map[string]string{"y:1": "b:1", "z:1": "c:1", "v:1": "w:1", "b:1": "c:1"}
	for _, c := range []struct{ what, addr, list, want string }{
		{"all hosts are renamed", "x:1", "x:1 y:1 z:1", "b:1 c:1 x:1"},
		{"a listed name leads to the wrong host", "x:1", "b:1 x:1 z:1", "b:1 c:1 x:1"},
		{"a stranger", "x:1", "v:1 x:1 y:1", "b:1 v:1 x:1"},
		{"u may be a name of the original", "x:1", "u:1 x:1 y:1 z:1", "u:1 x:1 y:1 z:1"},
		{"the disk is in its place", "a:1", "a:1 y:1 z:1", "a:1 y:1 z:1"},
	} {
		v := newVoter()
		v.Config.Addr = c.addr
		v.set(ctl.QuorumPath, recordWith(ctl.QuorumOn, "abc", ""))
		assert.Equal(t, c.want, v.ResolveAliases(c.list, aliases), c.what)
	}
}

// The report with the former address stayed as a second journal, which fell behind and raised an alert.
func TestMovedDiskHasOneJournal(t *testing.T) {
	m := newDurableMember()
	for _, host := range []string{"former:1", m.Addr} {
		m.NoteOwnJournal(codec.JournalReport{Name: "host:/journal", Host: host, Disk: "a", Cluster: "C", Stored: m.Applied()})
	}
	assert.Equal(t, "host:/journal", m.journals.own)
	assert.Equal(t, m.Addr, m.journals.marks[m.journals.own].host)
	assert.Equal(t, (*journalProgress)(nil), m.journalOf("former:1"))
}
