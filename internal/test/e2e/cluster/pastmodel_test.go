package cluster

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/internal/test/threshold"
	"github.com/ha/doozerd/store"
)

// A pastModel gives a durable cluster commands of very mixed sizes, kills its nodes, and works out the files after each
// command. pastreads_test.go asks the cluster for these states.
type pastModel struct {
	*Cluster
	t       *testing.T
	r       *rand.Rand
	crossed threshold.Record
	history int
	hosts   int
	host    int // gets the next request
	states  []pastState
}

// A pastState has the files in /a, and those of the keys that begin with /e/, after a command.
type pastState struct {
	rev   int64
	files map[string]string
}

// The paths of the model's files and of its keys begin like this.
const modelFiles, modelKeys = "/a/", "/etcd/kv/:e:"

func TestPastIsExactThroughAllPorts(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	crossed := threshold.Require(t, "overflow", "history", "restart", "rev only in the journal")
	for seed, c := range []struct {
		hosts, history int
		hasNeighbour   bool
	}{{1, 50, false}, {1, 300, true}, {3, 300, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			m := &pastModel{t: t, r: rand.New(rand.NewPCG(uint64(seed), 1)), crossed: crossed, history: c.history, hosts: c.hosts, host: 1}
			m.Cluster = newCluster(t, Options{Hosts: c.hosts, Flags: fmt.Sprint("-hist ", c.history), Env: []string{"durable=yes"}})
			m.sh(t, EtcdFunctions+`serve $(seq $founders)`)
			m.note(map[string]string{})
			for range 30 {
				m.host = 1 + m.r.IntN(c.hosts)
				m.step()
				for _, check := range []func(){m.checkLog, m.checkReads, m.checkWatch, m.checkUndo} {
					m.host = 1 + m.r.IntN(c.hosts)
					m.beside(c.hasNeighbour, check)
				}
			}
		})
	}
}

// A node cannot know what happened between the end of its journal and a crash.
func TestUndoRefusesARevThatARecoveryHasLeftOut(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	m := &pastModel{t: t, host: 1, Cluster: newCluster(t, Options{Hosts: 1, Env: []string{"durable=yes"}})}
	m.sh(t, EtcdFunctions+`serve 1`)
	written := strings.TrimSpace(m.mustRun("", "put", "/a", "old"))
	m.sh(t, EtcdFunctions+`kill -9 $(pid 1); ended 1; serve 1`)
	m.mustRun("", "put", "/a", "new")

	_, stderr, err := m.run("", "undo", "/a", "100000")
	assert.T(t, err != nil && strings.Contains(stderr, "there is no rev 100000: a recovery has left it out"), stderr)
	assert.Equal(t, "new", m.mustRun("", "get", "/a"))
	m.mustRun("", "undo", "/a", written)
	assert.Equal(t, "old", m.mustRun("", "get", "/a"))
}

func (m *pastModel) present() map[string]string { return maps.Clone(m.states[len(m.states)-1].files) }

// note adds the state after a command, which the cluster must have, too.
func (m *pastModel) note(files map[string]string) {
	m.t.Helper()
	rev, err := strconv.ParseInt(strings.TrimSpace(m.mustRun("", "rev")), 10, 64)
	assert.Equal(m.t, nil, err)
	m.states = append(m.states, pastState{rev, files})
	shown := m.filesIn(m.mustRun("", "-json", "show", "/"))
	for _, prefix := range []string{modelFiles, modelKeys} {
		m.same("the present", withPrefix(files, prefix), withPrefix(shown, prefix))
	}
}

func (m *pastModel) step() {
	files, value := m.present(), fmt.Sprint("v", len(m.states))
	n := []int{1, 3, m.history + 1, store.MaxChanges, store.MaxChanges + 2, 700}[m.r.IntN(6)]
	kind := m.r.IntN(8)
	m.crossed.Note("restart", kind == 0)
	switch kind {
	case 0:
		// The rev of the last state may be that of a pulse, which survives a crash only if a write follows.
		m.mustRun("", "put", "/restart", value)
		hosts := []string{fmt.Sprint(m.host), "$(seq $founders)"}[m.r.IntN(2)]
		m.sh(m.t, EtcdFunctions+"set -- "+hosts+`; for n; do kill -9 $(pid $n); done; ended "$@"; serve "$@"`)
	case 1, 2:
		imported := map[string]string{}
		files = withPrefix(files, modelKeys)
		for i := range n {
			imported[fmt.Sprint(i)] = value
			files[fmt.Sprint(modelFiles, i)] = value
		}
		text, _ := json.Marshal(imported)
		m.mustRun(string(text), "import", "-format", "json", "-delete", "/a")
	case 3, 4:
		assert.Equal(m.t, nil, m.putKeys("/e/", n, value, 0))
		for i := range n {
			files[fmt.Sprint(modelKeys, i)] = value
		}
	case 5:
		lease := len(m.states)
		assert.Equal(m.t, nil, m.callEtcd("lease/grant", object{"ID": lease, "TTL": 3600}))
		assert.Equal(m.t, nil, m.putKeys("/leased/", n, value, lease))
		assert.Equal(m.t, nil, m.callEtcd("lease/revoke", object{"ID": lease}))
	default:
		assert.Equal(m.t, nil, m.deleteKeys("/e/"))
		deleted := len(withPrefix(files, modelKeys))
		m.crossed.Note("overflow", deleted > store.MaxSessionFiles+1)
		m.crossed.Note("history", deleted > m.history)
		files = withPrefix(files, modelFiles)
	}
	m.note(files)
}

// beside runs a check, perhaps while another program writes and deletes more keys than the history has.
func (m *pastModel) beside(hasNeighbour bool, check func()) {
	if !hasNeighbour {
		check()
		return
	}
	done := make(chan error, 1)
	go func() {
		err := m.deleteKeys("/neighbour/")
		if err == nil {
			err = m.putKeys("/neighbour/", m.history+50, "", 0)
		}
		done <- err
	}()
	check()
	assert.Equal(m.t, nil, <-done)
}

type object = map[string]any

func (m *pastModel) putKeys(prefix string, n int, value string, lease int) (err error) {
	const maxOps = 128
	for first := 0; first < n && err == nil; first += maxOps {
		var puts []object
		for i := first; i < min(n, first+maxOps); i++ {
			puts = append(puts, object{"request_put": object{"key": fmt.Append(nil, prefix, i), "value": []byte(value), "lease": lease}})
		}
		err = m.callEtcd("kv/txn", object{"success": puts})
	}
	return err
}

func (m *pastModel) deleteKeys(prefix string) error {
	return m.callEtcd("kv/deleterange", object{"key": []byte(prefix), "range_end": []byte(prefix + "\xff")})
}

func (m *pastModel) callEtcd(call string, request object) error {
	text, _ := json.Marshal(request)
	status, answer, err := m.request("POST", "2379/v3/"+call, text)
	if err == nil && status != http.StatusOK {
		return fmt.Errorf("%s: %d %s", call, status, answer)
	}
	return err
}

// request sends a request to a port and a path of the host.
func (m *pastModel) request(method, target string, body []byte) (status int, answer []byte, err error) {
	host, _, _ := net.SplitHostPort(m.Addr(m.host))
	request, err := http.NewRequest(method, "http://"+host+":"+target, bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	direct := http.Client{Timeout: e2e.Patience, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := direct.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	answer, err = io.ReadAll(response.Body)
	return response.StatusCode, answer, err
}

// run runs doozer, which knows only one host.
func (m *pastModel) run(input string, args ...string) (stdout, stderr string, err error) {
	var complaints strings.Builder
	cmd := exec.Command(bins.Doozer, append([]string{"-a", m.Addr(m.host), "-timeout", e2e.Patience.String()}, args...)...)
	cmd.Env, cmd.Stdin, cmd.Stderr = e2e.Environ(), strings.NewReader(input), &complaints
	out, err := cmd.Output()
	return string(out), complaints.String(), err
}

func (m *pastModel) mustRun(input string, args ...string) string {
	m.t.Helper()
	stdout, stderr, err := m.run(input, args...)
	assert.T(m.t, err == nil, args, stderr)
	return stdout
}
