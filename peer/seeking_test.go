package peer

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/peer/link"
)

func TestUnreadableJournalNeedsNoSalvage(t *testing.T) {
	for cause, isDamage := range map[error]bool{
		&fs.PathError{Op: "open", Path: "journal", Err: fs.ErrPermission}: false,
		errors.New("a checksum is wrong"):                                 true,
	} {
		s := &seeking{withoutCluster: withoutCluster{&nodeState{now: time.Minute}}, journal: &HeldJournal{Damage: fmt.Errorf("journal: %w", cause)}}
		_, err := s.next()
		assert.T(t, errors.Is(err, cause), err)
		assert.Equal(t, isDamage, strings.Contains(err.Error(), "salvage"), err)
	}
}

func TestNodeThatAttachesWaitsForANameServer(t *testing.T) {
	for _, failure := range []*net.DNSError{{IsTimeout: true}, {IsNotFound: true}} {
		s := &attaching{addrs: []string{"db1:1"}, failed: map[string]error{}}
		s.unreachable("db1:1", failure)
		assert.Equal(t, failure.IsNotFound, s.err != nil, s.err)
	}
}

func TestFailedLookupNeedsNoSalvage(t *testing.T) {
	e := newNodeState(Config{ID: "A", Addr: "db1:1"}.withDefaults())
	s := &seeking{
		withoutCluster: withoutCluster{e}, hosts: []link.Peer{{Addr: "db2:1"}}, failures: map[string]error{},
		journal: &HeldJournal{Cluster: "C", Rev: 9, Quorum: "mode on\nidentity C\nsince 1\ndisk D1 db1:1\ndisk D2 db2:1\n"},
	}
	s.journal.Mark.Host = "db1:1"
	e.epochs.machine.Tick(0, s.local())
	s.unreachable("db2:1", &net.DNSError{Name: "db2", Err: "i/o timeout", IsTimeout: true})
	cause, remedy := s.shortage()
	assert.T(t, strings.HasPrefix(cause, "lookup db2: i/o timeout"), cause)
	assert.Equal(t, "the name of db2:1 cannot be looked up here: check the name servers and /etc/hosts", remedy)
}
