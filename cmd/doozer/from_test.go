package main

import (
	"crypto/tls"
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/server"
)

// runWith is run with more variables.
func (c *testCluster) runWith(line string, variables ...string) (int, string) {
	var said strings.Builder
	e := c.env(line, &said)
	e.environ = append(e.environ, variables...)
	return run(c.t.Context(), e), said.String()
}

// sourceVariables returns the variables with which -from reaches a protected cluster.
func (c *testCluster) sourceVariables(secret string) []string {
	return []string{"DOOZER_FROM_URI=" + c.addr + "&sk=" + secret, "DOOZER_FROM_TLSCA=" + c.dir + "/my ca.pem", "DOOZER_FROM_TLSNAME=doozer.test"}
}

// Both clusters accept the same secret, so a command that succeeds shows that a secret has reached the other cluster.
func TestSourceSharesNoSecretWithTheTarget(t *testing.T) {
	source, target := startCluster(t, peer.Config{}, false), startCluster(t, peer.Config{}, false)
	for _, c := range []*testCluster{source, target} {
		c.mustRun("put /c 1")
		c.addr = c.serveAgain(server.Config{Node: c.node, Desk: peer.Desk{Node: c.node}, RWSecret: clusterSecret, ROSecret: "reader"})
	}
	names := strings.NewReplacer("SOURCE", source.addr, "TARGET", target.addr, "KEY", clusterSecret)
	for variables, want := range map[string]int{
		"DOOZER_URI=TARGET&sk=KEY DOOZER_FROM_URI=SOURCE&sk=KEY":      0,
		"DOOZER_RWSECRET=KEY DOOZER_FROM_URI=SOURCE,other&sk=KEY":     0,
		"DOOZER_URI=TARGET&sk=KEY":                                    exitError,
		"DOOZER_URI=TARGET,SOURCE&sk=KEY":                             exitError,
		"DOOZER_RWSECRET=KEY DOOZER_ROSECRET=reader":                  exitError,
		"DOOZER_URI=TARGET&sk=KEY DOOZER_FROM_URI=other&sk=KEY":       exitError,
		"DOOZER_URI=TARGET&sk=KEY DOOZER_FROM_RWSECRET=KEY":           exitError,
		"DOOZER_FROM_URI=SOURCE,TARGET&sk=KEY":                        exitError,
		"DOOZER_FROM_URI=SOURCE&sk=KEY DOOZER_FROM_RWSECRET=KEY":      exitError,
		"DOOZER_URI=TARGET&sk=KEY DOOZER_FROM_URI=SOURCE&sk=KEY&sk=x": exitError,
	} {
		status, said := target.runWith(names.Replace("diff -a TARGET -from SOURCE /c /c"), strings.Fields(names.Replace(variables))...)
		assert.Equal(t, []any{want, false}, []any{status, strings.Contains(said, clusterSecret)}, variables, said)
	}
}

func TestSourceSharesNoTLSSettingWithTheTarget(t *testing.T) {
	c, err := parse(env{
		args:    strings.Fields("cp -tlscert cert -tlskey key -b ns -from staging /a /b"),
		environ: []string{"DOOZER_TLS=1", "DOOZER_TLSCA=prod.pem", "DOOZER_TLSNAME=prod", "DOOZER_BOOT_URI=ns", "DOOZER_FROM_TLSCA=staging.pem"},
	})
	assert.Equal(t, nil, err)
	c.tlsFiles.last = new(tls.Config)
	source := c.sourceCall()
	assert.Equal(t, []any{tlsOptions{ca: "staging.pem"}, "", true}, []any{source.tls, source.bootURI, source.tlsFiles.last == nil})
	assert.Equal(t, "prod.pem", c.tls.ca)
}

// Another address of this host may be that of the target.
func TestSourceIsNotSoughtAtOtherAddressesOfTheHost(t *testing.T) {
	c, err := parse(env{args: strings.Fields("diff -from 127.0.0.1 /a /b")})
	assert.Equal(t, nil, err)
	assert.T(t, c.maySearchHost() && !c.sourceCall().maySearchHost())
}

func TestFromURINeverChoosesASource(t *testing.T) {
	source, target := startCluster(t, peer.Config{}, false), startCluster(t, peer.Config{}, false)
	source.mustRun("put /s other")
	target.mustRun("put /s own")
	status, said := target.runWith("cp /s /d", "DOOZER_FROM_URI="+source.addr)
	assert.Equal(t, []any{0, "own"}, []any{status, target.state()["/d"]}, said)
	status, said = target.runWith("cp -from '' /s /e", "DOOZER_FROM_URI="+source.addr)
	assert.Equal(t, []any{exitError, "Error: -from is empty"}, []any{status, strings.Split(said, "\n")[0]})
}

func TestPlanOfAReaderHoldsForAWriter(t *testing.T) {
	source, target := startCluster(t, peer.Config{}, true), startCluster(t, peer.Config{}, true)
	token := func(c *testCluster, line string) string { return strings.Split(c.mustRun(line), "\n")[0] }
	source.mustRun("txn 'put /c/web/port 81' 'put /c/db s'")
	target.mustRun("txn 'put /c/web/port 80' 'put /c/old 1'")
	whole, part := token(source, "grant ci -read /c"), token(source, "grant web -read /c/web")
	reader, writer := token(target, "grant review -read /c"), token(target, "grant deploy -write /c")
	as := func(user, line string) string { return fmt.Sprintf("-a '%s&sk=%s' %s", target.addr, user, line) }
	before, line := target.state(), "cp -delete -from "+source.addr+" /c /c"

	status, said := target.runWith(as(reader, "-n "+line), source.sourceVariables(whole)...)
	assert.Equal(t, 0, status, said)
	planned := planOption.FindString(said) + " " + line
	offer := regexp.MustCompile(`exactly these changes: (.*)`).FindStringSubmatch(said)[1]
	assert.T(t, strings.HasPrefix(offer, "DOOZER_FROM_TLSCA='") && !strings.Contains(offer, whole) && !strings.Contains(offer, reader), offer)

	for _, row := range []struct{ line, secret, want string }{
		{as(reader, planned), whole, "user review has no right"},
		{as(reader, "cp -n /c/web /c/other"), whole, "user review has no right"},
		{as(writer, line), part, "/c in the cluster of -from: user web has no right to read all of this"},
		{as(writer, line), "wrong", "DOOZER_FROM_URI"},
		{as(writer, "cp -from "+source.addr+" /c/none /c"), whole, "/c/none in the cluster of -from"},
	} {
		status, said := target.runWith(row.line, source.sourceVariables(row.secret)...)
		assert.Equal(t, []any{exitError, true, ""}, []any{status, strings.Contains(said, row.want), target.changesSince(before)}, said)
	}
	target.paste("export DOOZER_FROM_URI='" + source.addr + "&sk=" + whole + "'; " + strings.ReplaceAll(offer, "SECRET", writer))
	assert.Equal(t, "-/c/old /c/db=s /c/web/port=81", target.changesSince(before))

	status, said = source.runWith(fmt.Sprintf("diff -a '%s&sk=%s' -from %[1]s /c /c", source.addr, whole), source.sourceVariables(whole)...)
	assert.Equal(t, []any{exitError, true}, []any{status, strings.Contains(said, "-from names the cluster of the target")}, said)
}

func TestPlanIsBoundToItsSource(t *testing.T) {
	first, second, target := startCluster(t, peer.Config{}, false), startCluster(t, peer.Config{}, false), startCluster(t, peer.Config{}, false)
	first.mustRun("put /c reviewed")
	second.mustRun("put /c other")
	line := target.reviewed("cp -from " + first.addr + " /c /c")
	status, said := target.run(strings.Replace(line, first.addr, second.addr, 1))
	assert.Equal(t, exitMismatch, status, said)
	target.mustRun(line)
	assert.Equal(t, "reviewed", target.state()["/c"])
}

func TestCopyOfAWholeClusterLeavesCtl(t *testing.T) {
	source, target := startCluster(t, peer.Config{}, false), startCluster(t, peer.Config{}, false)
	source.mustRun("put /a/b 1", "put -etcd /key 1")
	target.mustRun("put /old 1")
	target.mustRun(target.reviewed("cp -delete -from "+source.addr+" / /"), "diff -from "+source.addr+" / /")
	assert.Equal(t, "", target.changesSince(source.state()))
}

// The root is what remains of "$EMPTY/".
func TestCopyWithTheRootLosesNoFileWithoutAReview(t *testing.T) {
	source, target := startCluster(t, peer.Config{}, false), startCluster(t, peer.Config{}, false)
	source.mustRun("put /c/password staging")
	target.mustRun("cp -from "+source.addr+" / /", "put /c/password prod", "put /pay/key 1") // the copy only creates files
	before := target.state()
	for _, rest := range []string{"-delete / /", "/ /", "-delete /c/ /", "-delete / /c/"} {
		status, said := target.run("cp -from " + source.addr + " " + rest)
		assert.Equal(t, []any{exitError, "", true}, []any{status, target.changesSince(before), strings.Contains(said, "-plan")}, rest, said)
	}

	var said strings.Builder
	e := target.env("cp -from "+source.addr+" / /", &said)
	e.Terminal.Stdin, e.Stdin = true, strings.NewReader("y\n")
	assert.Equal(t, 0, run(t.Context(), e), &said)
	assert.Equal(t, "/c/password=staging", target.changesSince(before))
}

func TestComparisonsNeedAQuorum(t *testing.T) {
	t.Parallel()
	healthy, cut := startCluster(t, peer.Config{}, false), startCluster(t, peer.Config{}, false)
	healthy.mustRun("put /a 1")
	cut.mustRun("put /a 1", "put /b 1")
	isCutOff := cut.cutOff(cut.node)
	lines := map[string]*testCluster{
		"diff /a /b":                             cut,
		"diff -from " + healthy.addr + " /a /a":  cut,
		"cp -n -from " + healthy.addr + " /a /a": cut,
		"diff -from " + cut.addr + " /a /a":      healthy,
		"cp -n -from " + cut.addr + " /a /a":     healthy,
		"cp -from " + cut.addr + " /a /a":        healthy,
	}
	for line, c := range lines {
		status, said := c.run("-timeout 1s " + line)
		assert.Equal(t, exitError, status, line, said)
	}
	cut.mustRun("diff -stale /a /b")
	isCutOff.Store(false)
	for line, c := range lines {
		c.mustRun(line)
	}
	status, said := healthy.run("diff -stale -from " + cut.addr + " /a /a")
	assert.Equal(t, exitError, status, said)
}

func TestErrorOfAConnectionNamesTheVariablesOfTheSource(t *testing.T) {
	source, target := startCluster(t, peer.Config{}, true), startCluster(t, peer.Config{}, false)
	status, said := target.runWith("diff -from "+source.addr+" /a /a", "DOOZER_FROM_TLS=1")
	assert.T(t, status == exitError && strings.Contains(said, "DOOZER_FROM_TLSCA") && !strings.Contains(said, "-tlsca"), said)
}

func TestArgumentThatNamesAClusterLeadsToFrom(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	for _, line := range []string{"cp /s prod:/s", "cp 'staging&sk=hunter2:/s' /s", "diff 'doozer:?ca=a&sk=hunter2' /s", "diff doozer:?ca=a /s"} {
		status, said := c.run(line)
		assert.T(t, status == exitError && strings.Contains(said, "-from") && !strings.Contains(said, "hunter2"), line, said)
	}
}

func TestFirstPathIsCompletedInTheSource(t *testing.T) {
	source, target := startCluster(t, peer.Config{}, false), startCluster(t, peer.Config{}, false)
	source.mustRun("put /x/source/a 1")
	target.mustRun("put /x/target/a 1")
	assert.Equal(t, "/x/source/\n", target.mustRun("__complete 'doozer cp -from "+source.addr+" /x/'"))
	assert.Equal(t, "/x/target/\n", target.mustRun("__complete 'doozer cp -from "+source.addr+" /x /x/'"))
}

func TestQuietDiffPrintsNoValue(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("txn 'put /a/port 80' 'put /a/old 1' 'put /b/port 81'")
	status, said := c.run("diff -q /a /b")
	assert.Equal(t, []any{exitMismatch, "del /a/old\nset /b/port\n"}, []any{status, said})
	status, said = c.run("diff -q -json /a /b")
	assert.Equal(t, []any{exitError, false}, []any{status, strings.Contains(said, "80")}, said)
}

func TestTimeoutOfTheSourceIsReportedOnce(t *testing.T) {
	t.Parallel()
	target := startCluster(t, peer.Config{}, false)
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	assert.Equal(t, nil, err)
	defer silent.Close()
	for _, command := range []string{"diff", "cp"} {
		status, said := target.run(command + " -timeout 1s -from " + silent.Addr().String() + " /a /a")
		assert.Equal(t, []any{exitError, 1}, []any{status, strings.Count(said, "gave up after 1s")}, said)
	}
}

func TestCopyLetsNobodyReadProtectedData(t *testing.T) {
	source, target := startCluster(t, peer.Config{}, true), startCluster(t, peer.Config{}, false)
	source.mustRun("put /c hunter2")
	target.mustRun("put /d 1")
	before, variables := target.state(), source.sourceVariables(clusterSecret)
	withSecrets := func(c *testCluster, read string) string {
		return c.serveAgain(server.Config{Node: c.node, Desk: peer.Desk{Node: c.node}, RWSecret: clusterSecret, ROSecret: read}) + "&sk=" + clusterSecret
	}
	for _, options := range []string{"", "-n", "-a '" + withSecrets(target, "") + "'"} {
		status, said := target.runWith("cp "+options+" -from "+source.addr+" /c /c", variables...)
		assert.Equal(t, []any{exitError, true, ""}, []any{status, strings.Contains(said, "anybody may read"), target.changesSince(before)}, said)
	}
	status, said := target.runWith("diff -q -from "+source.addr+" /c /d", variables...)
	assert.Equal(t, exitMismatch, status, said)

	// A secret that is only needed for writing protects no data.
	target.mustRun("cp -from '" + withSecrets(source, "") + "' /c /open")
	status, said = target.runWith("cp -a '"+withSecrets(target, "reader")+"' -from "+source.addr+" /c /c", variables...)
	assert.Equal(t, []any{0, "/c=hunter2 /open=hunter2"}, []any{status, target.changesSince(before)}, said)
}
