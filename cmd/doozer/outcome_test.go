package main

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/server"
)

// This file tests that status 0 means that the work was done, and that a command says what it has left undone.

type closedPipe struct{}

func (closedPipe) Write([]byte) (int, error) { return 0, syscall.EPIPE }

// runUnread returns the exit status and the messages of a command line whose standard output has lost its reader.
func (c *testCluster) runUnread(line string) (int, string) {
	var said strings.Builder
	e := c.env(line, &said)
	e.Stdout = closedPipe{}
	return run(c.t.Context(), e), said.String()
}

func TestClosedPipeEndsNoWork(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("put /a 1", "backup DIR/journal")
	for line, result := range map[string]string{"cert DIR/certs db1 db2": "certs/db2", "salvage DIR/journal": "journal.before-salvage"} {
		status, said := c.runUnread(line)
		assert.T(t, status == 0 && isThere(filepath.Join(c.dir, result)), line, status, said)
	}
	for _, line := range []string{"get /a", "undo -n /a", "put /b 1"} {
		status, said := c.runUnread(line)
		assert.Equal(t, 0, status, line, said)
	}
}

func TestClosedPipeHidesNoFailureOfSync(t *testing.T) {
	c := startCluster(t, peer.Config{}, false) // it has no journal
	for _, line := range []string{"put -sync /a 1", "set -sync /a -1 /dev/null", "add -sync /b /dev/null", "txn -sync 'put /a 2'"} {
		status, said := c.runUnread("-timeout 200ms " + line)
		assert.Equal(t, exitError, status, line, said)
	}
}

func TestUndoFailsIfItsDifferenceIsNotRead(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("put /a good", "put /a bad")
	status, said := c.runUnread("undo /a")
	assert.T(t, status == exitError && strings.Contains(said, "nothing was changed"), status, said)
	assert.Equal(t, "bad", c.state()["/a"])
}

func TestGrantFailsIfItsTokenIsLost(t *testing.T) {
	c := startCluster(t, peer.Config{}, true)
	c.mustRun("grant app -read /a")
	status, said := c.runUnread("grant app -new-token")
	assert.T(t, status == exitError && strings.Contains(said, "app has a new token, but it could not be printed"), status, said)
}

func TestRestoreRefusesAFileThatLacksAChangeBeforeTheRev(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("put /a old", "backup DIR/backup")
	last := c.rev()
	c.mustRun("put /a new")
	for rev, refuses := range map[int64]bool{last: false, last + 1: true} {
		status, said := c.run(fmt.Sprintf("restore -n -r %d DIR/backup", rev))
		assert.Equal(t, refuses, status != 0, said)
		assert.Equal(t, refuses, strings.Contains(said, fmt.Sprintf("ends at rev %d", last)), said)
	}
}

func TestRestoreBesideABusyFileAdvisesAPath(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("put /config/port 80", "put /heartbeat 0", "backup DIR/backup", "del -r /config", "put /heartbeat 1")
	busy := "-a " + c.serveWithHook(func() { c.mustRun("touch /heartbeat") })
	status, said := c.run(busy + " restore DIR/backup")
	assert.T(t, status == exitMismatch && strings.Contains(said, "\n/heartbeat: ") && strings.Contains(said, "add a PATH"), status, said)
	c.mustRun(busy + " restore DIR/backup /config")
	assert.Equal(t, "80", c.state()["/config/port"])
}

func TestRevokeNamesARoleThatStillGivesTheKeys(t *testing.T) {
	c := startCluster(t, peer.Config{}, true)
	role := access.Role{Name: "legacy", Rules: []access.Rule{{Key: []byte("/app/"), End: []byte("/app0"), Read: true, Write: true}}}
	text, err := json.Marshal(role)
	assert.Equal(t, nil, err)
	c.setAsMember(access.RolePath(role.Name), text)
	c.mustRun("grant alice -write /app -write /other")
	assert.Equal(t, nil, changeUser(t.Context(), c.dial(), "alice", func(u *access.User, _ bool) error {
		u.Roles = []string{role.Name}
		return nil
	}))
	status, said := c.run("revoke alice -write /app")
	assert.T(t, status == 0 && strings.Contains(said, "alice can still write the etcd keys below /app, because it has the role legacy"), status, said)
	assert.Equal(t, "", c.mustRun("revoke alice -write /other"))

	c.mustRun("grant bob -read / -read /etcd/kv", "revoke bob -read /") // a narrower right must not keep a wide one alive
	bob, _, err := readUser(t.Context(), c.dial(), "bob")
	assert.Equal(t, []any{1, nil}, []any{len(bob.Rules), err})
}

// nonVoterDesk has the status of a server that has lost its slot.
type nonVoterDesk struct{ peer.Desk }

func (d nonVoterDesk) Status() []byte {
	var s clusterstatus.Status
	_ = json.Unmarshal(d.Desk.Status(), &s) // the node has written it
	s.Tolerates = nil
	text, _ := json.Marshal(s)
	return text
}

// An otherNode is the same node under another id.
type otherNode struct{ *peer.Node }

func (otherNode) ID() string { return "OTHER" }

func TestMemberTellsTheToleranceAtTheRemovedHost(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	removed := c.serveAgain(server.Config{Node: otherNode{c.node}, Desk: nonVoterDesk{peer.Desk{Node: c.node}}})
	cl, err := client.Dial(t.Context(), removed)
	assert.Equal(t, nil, err)
	defer cl.Close()
	for servers, want := range map[string]string{removed: "doozer status at a voter", removed + "," + c.addr: "tolerates no failure"} {
		var said strings.Builder
		member, err := parse(c.env("member -a "+servers+" remove "+removed, &said))
		assert.Equal(t, nil, err)
		assert.Equal(t, nil, member.reportChange(t.Context(), cl, memberChange{Remove: removed}))
		assert.T(t, strings.Contains(said.String(), want), said.String())
	}
}
