package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/internal/test/testnode"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/server"
)

// reviews has, for each command of changeManyFiles, the lines with which somebody reviews it. The review is the question on a
// terminal, unless the line has PLAN. Each makes ROOT/d as it was at REV, which is also in ROOT/s, DIR/copy and DIR/backup.
var reviews = map[string][]string{
	"cp":      {"cp -delete ROOT/s ROOT/d", "PLAN cp -delete ROOT/s ROOT/d"},
	"import":  {"PLAN import -delete ROOT/d DIR/copy"},
	"restore": {"restore -delete DIR/backup ROOT/d"},
	"undo":    {"undo ROOT/d REV"},
	"del -r":  nil, // its question names files, whatever their values: see TestDeletionTakesOnlyTheFilesOfItsQuestion
	"mv":      nil, // it has no review
}

// rivals has what another client does to a directory. The plan overwrites zchanged, creates zmissing, and deletes zextra.
var rivals = map[string]string{
	"changes":                   "put D/zchanged hotfix",
	"changes what is to go":     "put D/zextra hotfix",
	"creates":                   "put D/zmissing hotfix",
	"deletes":                   "del D/zchanged -1",
	"renames":                   "mv D/zchanged D/renamed",
	"renames what is to go":     "mv D/zextra D/renamed",
	"deletes and creates again": "del D/zchanged -1; put D/zchanged new",
}

// startLagging returns two views of one cluster of three. The second is that of the node which lags.
func startLagging(t *testing.T) (trio *testnode.Trio, ahead, behind *testCluster) {
	trio = testnode.StartTrio(t)
	ahead = &testCluster{t: t, dir: t.TempDir(), node: trio.Nodes[0], addr: trio.Addrs[0]}
	ahead.mustRun("upgrade")
	return trio, ahead, &testCluster{t: t, dir: ahead.dir, node: trio.Nodes[2], addr: trio.Addrs[2]}
}

// runAsked runs a line at a terminal, and calls meanwhile before it says yes.
func (c *testCluster) runAsked(line string, meanwhile func()) (int, string) {
	var said strings.Builder
	e := c.env(line, &said)
	e.Stdout, e.Stdin, e.Terminal.Stdin = io.Discard, slowAnswer(meanwhile), true
	return run(c.t.Context(), e), said.String()
}

func TestNothingUnseenIsWrittenAfterAReview(t *testing.T) {
	assert.Equal(t, slices.Sorted(maps.Keys(changeManyFiles)), slices.Sorted(maps.Keys(reviews)), "each command needs a row in reviews")
	need.Long(t)
	reviewBesideRivals(t, 0)
}

// The file of the rival is in the last of several transactions.
func TestNothingUnseenIsWrittenAfterALargeReview(t *testing.T) {
	need.Slow(t)
	reviewBesideRivals(t, client.MaxChanges)
}

// reviewBesideRivals runs each review with each rival. The plans have more files besides those of the rivals.
func reviewBesideRivals(t *testing.T, more int) {
	trio, c, lagging := startLagging(t)
	cases, lags := 0, 0
	for _, line := range slices.Concat(slices.Collect(maps.Values(reviews))...) {
		for name, rival := range rivals {
			cases++
			root := fmt.Sprint("/case", cases)
			old, now := map[string]string{}, map[string]string{root + "/d/zchanged": "new", root + "/d/zextra": "new"}
			for _, side := range []string{"/s/", "/d/"} {
				old[root+side+"zchanged"], old[root+side+"zmissing"] = "old", "old"
				for i := range more {
					old[fmt.Sprint(root, side, i)], now[fmt.Sprint(root, "/d/", i)] = "old", "new"
				}
			}
			c.setAll(old)
			c.mustRun("export -json "+root+"/d DIR/copy", "backup DIR/backup")
			typed := strings.NewReplacer("ROOT", root, "REV", fmt.Sprint(c.rev())).Replace(line)
			c.setAll(now)
			c.mustRun("del " + root + "/d/zmissing -1")

			var afterRival map[string]string
			meddle := func() {
				trio.Lag(func() {
					c.mustRun(strings.Split(strings.ReplaceAll(rival, "D/", root+"/d/"), "; ")...)
					afterRival = c.state()
					if lagging.rev() < c.rev() {
						lags++
					}
				})
			}
			if rest, hasPlan := strings.CutPrefix(typed, "PLAN "); hasPlan {
				typed = lagging.reviewed(rest)
				meddle()
			}
			status, said := lagging.runAsked(typed, meddle)
			c.mustRun("nop")
			assert.T(t, afterRival != nil && status == exitMismatch, line, name, more, status, said)
			assert.Equal(t, "", c.changesSince(afterRival), line, name, more, said)
			c.mustRun("del -r " + root)
		}
	}
	assert.Equal(t, cases, lags, "the node must lag")
}

func TestDeletionTakesOnlyTheFilesOfItsQuestion(t *testing.T) {
	need.Long(t)
	trio, c, lagging := startLagging(t)
	files := map[string]string{}
	for i := range maxUnasked + 1 {
		files[fmt.Sprint("/d/", i)] = "seen"
	}
	before := c.state()
	c.setAll(files)
	status, said := lagging.runAsked("del -r /d", func() {
		trio.Lag(func() { c.mustRun("put /d/0 changed", "put /d/created 1", "del /d/1 -1", "mv /d/2 /d/renamed") })
	})
	c.mustRun("nop")
	assert.Equal(t, []any{0, "/d/created=1 /d/renamed=seen"}, []any{status, c.changesSince(before)}, said)
}

func TestImportOfEtcdWritesNothingUnseenAfterItsQuestion(t *testing.T) {
	need.Long(t)
	trio, c, lagging := startLagging(t)
	line := "import /etcd/kv " + serveEtcd(t, []etcdKey{oldKey("changed"), oldKey("missing")})
	for _, rival := range []string{"put D/changed hotfix", "put D/missing hotfix", "del D/changed -1", "mv D/changed D/renamed"} {
		c.mustRun("del -r /etcd/kv", "put -etcd changed new")
		var afterRival map[string]string
		status, said := lagging.runAsked(line, func() {
			trio.Lag(func() { c.mustRun(strings.ReplaceAll(rival, "D/", "/etcd/kv/")) })
			afterRival = c.state()
		})
		c.mustRun("nop")
		assert.Equal(t, []any{exitMismatch, ""}, []any{status, c.changesSince(afterRival)}, rival, said)
	}
}

// The guards alone must notice a deletion, because it may come after the last look.
func TestDeletionJustBeforeTheWriteIsAChange(t *testing.T) {
	for _, line := range []string{"touch /d/a", "undo /d", "cp /s /d", "restore DIR/backup /d", "PLAN import /d DIR/copy"} {
		c := startCluster(t, peer.Config{}, false)
		c.mustRun("put /s/a old", "put /d/a old", "backup DIR/backup", "export -json /d DIR/copy", "put /d/a new")
		if rest, hasPlan := strings.CutPrefix(line, "PLAN "); hasPlan {
			line = c.reviewed(rest)
		}
		before := c.state()
		status, said := c.run("-a " + c.serveWithHook(sync.OnceFunc(func() { c.mustRun("del /d/a -1") })) + " " + line)
		assert.Equal(t, []any{exitMismatch, "-/d/a"}, []any{status, c.changesSince(before)}, line, said)
	}
}

// In a directory whose files come and go, a restore would otherwise never get beyond its deletions.
func TestRestoreGoesOnIfAFileToDeleteHasVanished(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("put /d/a old", "backup DIR/backup", "put /d/a new", "put /d/job 1")
	before := c.state()
	status, said := c.run("-a " + c.serveWithHook(sync.OnceFunc(func() { c.mustRun("del /d/job -1") })) + " restore -delete DIR/backup /d")
	assert.Equal(t, []any{0, "-/d/job /d/a=old"}, []any{status, c.changesSince(before)}, said)
}

func TestUndoOfALargeMoveKeepsEachFileAtOnePlace(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	const count = 2 * client.MaxChanges
	files := map[string]string{}
	for i := range count {
		files[fmt.Sprint("/m/old/", i)] = "v"
	}
	c.setAll(files)
	before, rev := c.state(), c.rev()
	c.mustRun("mv /m/old /m/new")
	writes := 0
	addr := c.serveWithHook(func() {
		writes++
		now := c.state()
		for i := range count {
			if now[fmt.Sprint("/m/old/", i)]+now[fmt.Sprint("/m/new/", i)] == "" {
				t.Errorf("file %d is nowhere before write %d", i, writes)
				break
			}
		}
	})
	c.mustRun(fmt.Sprint("-a ", addr, " undo /m ", rev))
	assert.Equal(t, []any{4, ""}, []any{writes, c.changesSince(before)})
}

func TestUndoSaysFirstThatTheQuotaForbidsTheSafeOrder(t *testing.T) {
	c := startCluster(t, peer.Config{Quota: 4 << 20}, false)
	large := strings.Repeat("v", 700<<10)
	for _, name := range []string{"a", "b"} {
		c.setAll(map[string]string{"/m/old/" + name: large})
	}
	rev := c.rev()
	c.mustRun("mv /m/old /m/new")
	const warning = "the quota has no room to bring files back"
	assert.T(t, !strings.Contains(c.mustRun(fmt.Sprint("undo -n /m ", rev)), warning))
	for _, name := range []string{"a", "b", "c"} {
		c.setAll(map[string]string{"/filler/" + name: large})
	}
	assert.T(t, strings.Contains(c.mustRun(fmt.Sprint("undo -n /m ", rev)), warning))
	c.mustRun(fmt.Sprint("undo /m ", rev))
	assert.T(t, c.state()["/m/old/b"] == large)
}

func TestMirrorSparesWhatTheAuthorOfItsSourceCouldNotRead(t *testing.T) {
	c := startCluster(t, peer.Config{}, true)
	c.mustRun("txn 'put /s/web/port 81' 'put /s/secrets/key s' 'put /d/web/old 1' 'put /d/secrets/key d'")
	token, _, _ := strings.Cut(c.mustRun("grant ci -read /s/web"), "\n")
	c.mustRun(fmt.Sprintf("-a '%s&sk=%s' export -json /s DIR/copy", c.addr, token))
	before := c.state()
	said := c.mustRun("import -delete /d DIR/copy")
	assert.Equal(t, "-/d/web/old /d/web/port=81", c.changesSince(before))
	assert.T(t, strings.Contains(said, "Nothing else is deleted"), said)
}

// An otherEpoch is the status of the same cluster after a durable restart.
type otherEpoch struct{ peer.Desk }

func (d otherEpoch) Status() []byte {
	return []byte(strings.ReplaceAll(string(d.Desk.Status()), d.Node.Cluster(), "OTHER"))
}

func TestIDOfAPlanOutlastsTheEpoch(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("put /s/a new", "export -json /s DIR/copy")
	restarted := c.serveAgain(server.Config{Node: c.node, Desk: otherEpoch{peer.Desk{Node: c.node}}})
	for _, line := range []string{"cp /s /copied", "import /imported DIR/copy"} {
		c.mustRun("-a " + restarted + " " + c.reviewed(line))
	}
}

func TestMoveSaysThatItContinuesAnEarlierOne(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("put /a on", "put /b on")
	const notice = "continues an earlier move"
	assert.T(t, strings.Contains(c.mustRun("mv /a /b"), notice))
	assert.T(t, !strings.Contains(c.mustRun("mv /b /c"), notice))
}

// The first transaction of a plain node gives each key a new rev, which is nobody's change.
func TestTouchOfAKeyAtANewNode(t *testing.T) {
	node, addr := testnode.Start(t, peer.Config{})
	c := &testCluster{t: t, node: node, addr: addr}
	c.mustRun("put /etcd/kv/a 1", "touch /etcd/kv/a")
}

// Several hosts add the same defaults when they start.
func TestCopyOfMissingFilesLeavesThoseOfARival(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	defaults := map[string]string{}
	for i := range 3 * client.MaxChanges {
		defaults[fmt.Sprintf("/s/%03d", i)] = "default"
	}
	c.setAll(defaults)
	rival, writes := c.dial(), 0
	c.addr = c.serveWithHook(func() {
		if writes++; writes == 2 { // after the first transaction
			_, err := rival.Set(t.Context(), "/d/300", client.Missing, []byte("own"))
			assert.Equal(t, nil, err)
		}
	})
	said := c.mustRun("cp -missing /s /d")
	assert.T(t, strings.HasPrefix(said, fmt.Sprintf("%d files written.\nTo take back", len(defaults)-1)), said)
	state := c.state()
	assert.Equal(t, []string{"default", "own", "default"}, []string{state["/d/299"], state["/d/300"], state["/d/767"]})

	c.mustRun("undo /d " + strings.TrimSpace(said[strings.LastIndexByte(said, ' '):]))
	assert.Equal(t, "300\n", c.mustRun("ls /d"))
}
