package cluster

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/need"
)

// A lagCase reads at a host that lags. Just before, another host has acknowledged the text "fresh" in DIR/file, and the
// new file DIR/fresh.
type lagCase struct {
	request string // a line of the shell, or the path of a GET
	want    string // in the output
}

var lagCases = []lagCase{
	{"doozer get DIR/file", "fresh"},
	{"doozer get -latest DIR/file", "fresh"},
	{"doozer stat DIR", "d 2"},
	{"doozer ls DIR", "fresh"},
	{"doozer find DIR", "DIR/fresh"},
	{"doozer show DIR", "DIR/file  fresh"},
	{"test $(doozer rev) -ge REV && echo reached", "reached"},
	{"doozer export -json DIR", "fresh"},
	{"doozer backup saved 2>/dev/null && doozer inspect saved 'DIR/*'", "DIR/fresh"},
	{"doozer render -once DIR/file -", "fresh"},
	{"doozer watch -state 'DIR/*' | head -1", "DIR/file REV_OF_FILE"},
	{"doozer wait -t 0.5 'DIR/*' 2>/dev/null || echo no change", "no change"},
	{"doozer log 'DIR/*'", "DIR/fresh"},
	{"doozer sessions", "DIR"},
	{"doozer users", "USER"},
	{"doozer del -r -n DIR", "del DIR/fresh"},
	{"doozer undo -n DIR", "del DIR/fresh"},
	{"doozer restore -n before DIR", "set DIR/file"},
	{"echo file=old | doozer import -n -format dotenv DIR 2>/dev/null", "set DIR/file"},
	{"DOOZER_URI=HOST\\&sk=TOKEN doozer get DIR/file", "fresh"},
	{"/_/files/DIR/file", "fresh"},
	{"/_/files/DIR/file?latest", "fresh"},
	{"/_/files/DIR/fresh?rev=REV", "new"},
	{"/_/files/DIR/file#TOKEN", "fresh"},
	{"/_/list?dir=/DIR", "fresh"},
	{"/_/file?path=/DIR/file", "fresh"},
	{"/_/raw?path=/DIR/file", "fresh"},
	{"/_/history?path=/DIR/file", "fresh"},
	{"/_/authors?path=/DIR/fresh", "REV"},
	{"/_/find?glob=/DIR/*", "/DIR/fresh"},
	{"/_/event?rev=REV", "/DIR/fresh"},
	{"/_/recent", "/DIR/fresh"},
	{"/_/changes?dir=/DIR&since=SINCE", "/DIR/fresh"},
	{"/_/undo?path=/DIR&rev=BEFORE", "/DIR/fresh"},
	{"/_/held?sessions", "/DIR"},
	{"/DIR/file", "fresh"},
}

// Commands that write need a voter.
var lagCasesOfVoters = []lagCase{
	{"doozer del -r DIR && doozer stat DIR 2>&1 || true", "No such file"},
	{"doozer undo DIR >/dev/null 2>&1 && doozer show DIR", "DIR/file  old"},
	{"doozer restore before DIR 2>/dev/null && doozer get DIR/file", "old"},
	{"echo file=old | doozer import -format dotenv DIR 2>/dev/null && doozer get DIR/file", "old"},
	{"doozer touch DIR/file && doozer get DIR/file", "fresh"},
}

func TestReadsAtAHostThatLagsSeeTheLastWrite(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	needHosts(t)
	const voter, observer, admin = 3, 4, "admin-secret"
	c := newCluster(t, Options{Hosts: 4, Founders: 3, Lines: true, Secret: admin, Flags: "-w :8000 -hist 100000"})
	c.sh(t, `
		export DOOZER_RWSECRET=`+admin+` DOOZER_ROSECRET=reader
		start 1 2 3
		for n in 1 2 3; do eventually ask $n nop; done
		start 4`)
	writer, err := c.Dial(patient(t), 1)
	assert.Equal(t, nil, err)
	defer writer.Close()
	session, err := writer.OpenSession(patient(t), client.SessionConfig{TTL: time.Minute})
	assert.Equal(t, nil, err)
	sh := func(t *testing.T, host int, line string) string {
		return c.sh(t, fmt.Sprintf("set +o pipefail; export DOOZER_URI='%s&sk=%s'; { %s; } 2>&1", c.Addr(host), admin, line))
	}
	webView := func(host int) string { return "http://" + strings.TrimSuffix(c.Addr(host), "8046") + "8000" }
	c.SetLag(voter, 150*time.Millisecond)
	c.SetLag(observer, 150*time.Millisecond)
	warned := 0
	run := func(host, i int, lc lagCase) {
		name := fmt.Sprintf("d%d-%d", host, i)
		dir := "/" + name
		t.Run(fmt.Sprint("host ", host, ": ", lc.request), func(t *testing.T) {
			since := time.Now().UTC().Add(-time.Millisecond) // the time of a change is rounded down to that
			before, err := writer.Set(patient(t), dir+"/file", client.Clobber, []byte("old"))
			assert.Equal(t, nil, err)
			token := admin
			if strings.Contains(lc.request, "before") {
				sh(t, 1, "doozer backup before")
			}
			if strings.Contains(lc.request, "TOKEN") || strings.Contains(lc.request, "users") {
				token = strings.TrimSpace(sh(t, 1, "doozer grant "+name+" -read "+dir+" 2>/dev/null"))
			}
			if strings.Contains(lc.request, "sessions") {
				_, err := session.Set(patient(t), dir+"-held", client.Clobber, nil)
				assert.Equal(t, nil, err)
			}
			revs, err := writer.Txn().Set(dir+"/file", client.Clobber, []byte("fresh")).
				Set(dir+"/fresh", client.Clobber, []byte("new")).Commit(patient(t))
			assert.Equal(t, nil, err)
			fill := strings.NewReplacer("/DIR", dir, "DIR", dir, "REV_OF_FILE", fmt.Sprint(revs[0]), "REV", fmt.Sprint(revs[1]),
				"BEFORE", fmt.Sprint(before), "SINCE", since.Format(time.RFC3339Nano), "HOST", c.Addr(host), "TOKEN", token, "USER", name).Replace
			var got string
			if path, isRoute := strings.CutPrefix(lc.request, "/"); isRoute {
				path, _, _ = strings.Cut(path, "#")
				got = getAs(t, token, webView(host)+fill("/"+path))
			} else {
				got = sh(t, host, fill(lc.request))
			}
			if strings.Contains(got, mayBeOld) {
				t.Log("the machine is too busy for a barrier in time:", got)
				warned++
			} else if !strings.Contains(got, fill(lc.want)) {
				t.Errorf("%q is not in %.2000q", fill(lc.want), got)
			}
		})
	}
	for i, lc := range lagCases {
		run(voter, i, lc)
		run(observer, i, lc)
	}
	for i, lc := range lagCasesOfVoters {
		run(voter, len(lagCases)+i, lc)
	}
	for _, host := range []int{voter, observer} {
		t.Run(fmt.Sprint("host ", host, ": /events begins after the last write"), func(t *testing.T) {
			path := fmt.Sprint("/events-", host)
			_, err := writer.Set(patient(t), path, client.Clobber, []byte("old"))
			assert.Equal(t, nil, err)
			stream := requestAs(t, admin, webView(host)+"/events?glob="+path)
			defer stream.Body.Close()
			if stream.Header.Get(staleHeader) != "" {
				t.Log("the machine is too busy for a barrier in time")
				warned++
				return
			}
			_, err = writer.Set(patient(t), path, client.Clobber, []byte("fresh"))
			assert.Equal(t, nil, err)
			lines := bufio.NewScanner(stream.Body)
			for lines.Scan() && !strings.Contains(lines.Text(), path) {
			}
			assert.T(t, strings.Contains(lines.Text(), "fresh"), lines.Text(), lines.Err())
		})
	}
	assert.T(t, warned < len(lagCases)/2, warned) // so that no host passes by always warning
}

const (
	mayBeOld    = "this may be old"
	staleHeader = "Doozer-Stale"
)

// requestAs sends a GET with a secret. The caller closes the body.
func requestAs(t *testing.T, secret, url string) *http.Response {
	r, err := http.NewRequestWithContext(patient(t), http.MethodGet, url, nil)
	assert.Equal(t, nil, err)
	r.Close = true
	r.SetBasicAuth("", secret)
	answer, err := new(http.Transport).RoundTrip(r) // without the proxy of the environment
	assert.Equal(t, nil, err)
	return answer
}

// getAs returns the body of a response, and a warning if that may be stale.
func getAs(t *testing.T, secret, url string) string {
	answer := requestAs(t, secret, url)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	assert.Equal(t, nil, err)
	switch {
	case answer.Header.Get(staleHeader) != "":
		return mayBeOld
	case answer.StatusCode != http.StatusOK:
		return answer.Status
	}
	return string(body)
}
