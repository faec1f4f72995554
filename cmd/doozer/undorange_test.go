package main

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/peer"
)

var undoOffer = regexp.MustCompile(`(?m)^To take back exactly these changes: doozer undo .* (\S+ \d+\.\.\d+@[0-9a-f]{8})$`)

// undoIn returns the undo command in the output of a release, without the options that name the cluster, or "".
func undoIn(said string) string {
	if match := undoOffer.FindStringSubmatch(said); match != nil {
		return "undo " + match[1]
	}
	return ""
}

func TestEachReleaseIsTakenBackAloneAndOnce(t *testing.T) {
	for line, own := range map[string]string{
		"cp -delete -exclude password /s /d":           "/d/port",
		"cp /s/port /d/port":                           "/d/port",
		"cp -missing /s /d":                            "/d/new",
		"cp /s/port /etcd/kv/port":                     "/etcd/kv/port",
		"cp -delete /s /etcd/kv":                       "/etcd/kv/port",
		"cp -delete /nested /d/sub":                    "/d/sub/old/x",
		"mv /d/sub /moved":                             "/moved/old",
		"import -delete -exclude password /d DIR/copy": "/d/sub/old",
		"import -delete /d/sub DIR/kept":               "/d/sub/old",
	} {
		t.Run(line, func(t *testing.T) {
			c := startCluster(t, peer.Config{}, false)
			c.mustRun("txn 'put /s/port 81' 'put /s/new 1' 'put /d/port 80' 'put /d/sub/kept 1' 'put /nested/old/x 1'", "put -etcd other 1", "put -etcd port 1")
			c.mustRun("export -json /s DIR/copy", "export -json /d/sub DIR/kept", "put /d/sub/old 1", "put /d/password first")
			before := c.state()
			back := undoIn(c.mustRun(line))
			c.mustRun("put /d/password rotated", back)
			assert.Equal(t, "/d/password=rotated", c.changesSince(before))
			assert.T(t, strings.Contains(c.mustRun(back), "taken back already"))
			assert.Equal(t, "/d/password=rotated", c.changesSince(before))

			again := undoIn(c.mustRun(line))
			released := c.state()
			status, said := c.run(back)
			assert.Equal(t, []any{exitMismatch, ""}, []any{status, c.changesSince(released)}, said)

			c.mustRun("put " + own + " hotfix")
			fixed := c.state()
			status, said = c.run(again)
			assert.Equal(t, []any{exitMismatch, "", true}, []any{status, c.changesSince(fixed), strings.Contains(said, own)}, said)
		})
	}
}

func TestReleasesAreTakenBackInReverseOrder(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("txn 'put /v1 1' 'put /v2 2' 'put /prod 0'")
	first, second := undoIn(c.mustRun("cp /v1 /prod")), undoIn(c.mustRun("cp /v2 /prod"))
	status, said := c.run(first)
	assert.Equal(t, exitMismatch, status, said)
	c.mustRun(second, first)
	assert.Equal(t, "0", c.state()["/prod"])
}

func TestRangeIsRefusedWhereItHasOtherChanges(t *testing.T) {
	c, twin := startCluster(t, peer.Config{}, true), startCluster(t, peer.Config{}, true)
	token, _, _ := strings.Cut(c.mustRun("grant half -write /m/new"), "\n")
	twin.mustRun("grant half -write /m/new", "put /m/old/a 1", "mv /m/old /m/new")
	back := undoIn(c.mustRun("put /m/old/a 1", "mv /m/old /m/new"))
	for line, at := range map[string]*testCluster{
		back: twin,
		fmt.Sprintf("-a '%s&sk=%s' %s", c.addr, token, back): c,
		strings.Replace(back, "/m", "/m/new", 1):             c,
	} {
		before := at.state()
		status, said := at.run(line)
		assert.Equal(t, []any{exitError, "", true}, []any{status, at.changesSince(before), strings.Contains(said, "nothing was changed")}, line, said)
	}
	bare, _, _ := strings.Cut(back, "@")
	status, said := c.run(bare)
	assert.Equal(t, exitBadCall, status, said)
}

func TestUserTakesBackAMoveBetweenTopDirectories(t *testing.T) {
	c := startCluster(t, peer.Config{}, true)
	token, _, _ := strings.Cut(c.mustRun("put /a/x 1", "grant team -write /a -write /b"), "\n")
	asUser, before := fmt.Sprintf("-a '%s&sk=%s' ", c.addr, token), c.state()
	c.mustRun(asUser + undoIn(c.mustRun(asUser+"mv /a /b")))
	assert.Equal(t, "", c.changesSince(before))
}

func TestRangeLeavesWritesBetweenTheTransactionsOfARelease(t *testing.T) {
	for _, config := range []peer.Config{{}, {KeepLevel: true}} {
		c := startCluster(t, config, false)
		files := map[string]string{}
		for i := range 2*client.MaxChanges + 1 {
			files[fmt.Sprint("/s/", i)] = "new"
		}
		c.setAll(files)
		writes := 0
		busy := c.serveWithHook(func() { writes++; c.mustRun(fmt.Sprint("put /d/rival ", writes)) })
		c.mustRun(undoIn(c.mustRun("cp -a " + busy + " /s /d")))
		assert.Equal(t, "rival\n", c.mustRun("ls /d"))
		assert.Equal(t, fmt.Sprint(writes), c.state()["/d/rival"])
	}
}

func TestUndoOfARangeHasStatus1OnlyIfItHasWrittenNothing(t *testing.T) {
	for rivalAt, want := range map[int]int{1: exitMismatch, 2: exitError} {
		c := startCluster(t, peer.Config{}, false)
		files := map[string]string{}
		for i := range 2 * client.MaxChanges {
			files[fmt.Sprintf("/s/%03d", i)] = "new"
		}
		c.setAll(files)
		back, writes := undoIn(c.mustRun("cp /s /d")), 0
		status, said := c.run("-a " + c.serveWithHook(func() {
			if writes++; writes == rivalAt {
				c.mustRun("put /d/000 hotfix", "put /d/511 hotfix")
			}
		}) + " " + back)
		assert.Equal(t, []any{want, "hotfix"}, []any{status, c.state()["/d/511"]}, said)
	}
}

func TestImportOffersItsUndoOnlyOnATerminalOrWithAPlan(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("put /s/a 1", "export -json /s DIR/copy")
	inScript := func(line string) string {
		var said strings.Builder
		e := c.env(line, &said)
		e.Terminal.Stderr = false
		assert.Equal(t, 0, run(t.Context(), e), line)
		return said.String()
	}
	assert.Equal(t, "", inScript("import /cron DIR/copy"))
	assert.NotEqual(t, "", undoIn(inScript(c.reviewed("import /reviewed DIR/copy"))))
	assert.NotEqual(t, "", undoIn(inScript("cp /s /copied")))
	assert.Equal(t, "", inScript("cp /s /copied"))
}

func TestEmptyPlanOfAnImportHasAnID(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("put /d/a 1", "export -json /d DIR/copy")
	line := c.reviewed("import /d DIR/copy")
	assert.T(t, strings.HasPrefix(line, "-plan "), line)
	c.mustRun(line, "put /d/a hotfix")
	status, said := c.run(line)
	assert.Equal(t, []any{exitMismatch, "hotfix"}, []any{status, c.state()["/d/a"]}, said)
}

func TestMissingChangesNoFileThatExistsOrAppears(t *testing.T) {
	for _, line := range []string{"cp -missing /s /d", "import -missing /d DIR/copy"} {
		c := startCluster(t, peer.Config{}, false)
		c.mustRun("txn 'put /s/tuned 1' 'put /s/empty 1' 'put /s/late 1' 'put /s/new 1' 'put /d/tuned 2' 'put /d/own 2'", "put /d/empty ''", "export -json /s DIR/copy")
		before := c.state()
		status, said := c.run(line + " -delete")
		assert.Equal(t, []any{exitError, ""}, []any{status, c.changesSince(before)}, said)
		status, said = c.run("-a " + c.serveWithHook(sync.OnceFunc(func() { c.mustRun("put /d/late 2") })) + " " + line)
		assert.Equal(t, 0, status, line, said)
		assert.Equal(t, "/d/late=2 /d/new=1", c.changesSince(before), line)
	}
}
