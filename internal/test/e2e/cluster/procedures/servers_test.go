package procedures

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// A difference is an intended one between a server alone and under doozer.
type difference struct {
	name string // as in supervision.md
	seen string
}

const workersDie = "Workers do not outlive a crash"

// serverRows say what testdata/servers.bash sees of a server that gets a signal while it has work in progress. SIGKILL
// goes to the server itself, and any other signal to the process that was started.
var serverRows = []struct {
	server, signal string
	alone          string
	difference     difference
}{
	{server: "postgres", signal: "TERM", alone: "client=served status=0 standby=20001 master=20001"},
	{server: "postgres", signal: "HUP", alone: "client=served status=0 standby=20001 master=20001"},
	{"postgres", "KILL", "client=served status=137 standby=20000 master=20001",
		difference{workersDie, "client=failed status=137 standby=20000 master=20000"}},

	{server: "redis", signal: "TERM", alone: "client=failed snapshot=ended status=0 keys=2000"},
	{server: "redis", signal: "HUP", alone: "client=served snapshot=runs status=0 keys=2000"},
	{"redis", "KILL", "snapshot=runs client=failed status=137 keys=1000",
		difference{workersDie, "snapshot=ended client=failed status=137 keys=1000"}},

	{server: "nginx", signal: "TERM", alone: "client=failed status=0 logged=0"},
	{server: "nginx", signal: "QUIT", alone: "client=served status=0 logged=1"},
	{server: "nginx", signal: "HUP", alone: "client=served status=0 logged=1"},
	{"nginx", "KILL", "client=served status=137 logged=1", difference{workersDie, "client=failed status=137 logged=0"}},

	{server: "gunicorn", signal: "TERM", alone: "client=served status=0 orders=1"},
	{server: "gunicorn", signal: "HUP", alone: "client=served status=0 orders=1"},
	{"gunicorn", "KILL", "client=served status=137 orders=1",
		difference{workersDie, "client=failed status=137 orders=0"}},

	{server: "supervisord", signal: "TERM", alone: "client=served status=0 orders=1"},
	{server: "supervisord", signal: "HUP", alone: "client=served status=0 orders=1"},
	{"supervisord", "KILL", "client=served status=137 orders=1",
		difference{workersDie, "client=failed status=137 orders=0"}},
}

// Real servers behave under hold and elect as they do alone, also with the check that an operator would choose.
func TestServersBehaveAsAlone(t *testing.T) {
	need.Slow(t)
	need.Root(t)
	need.Namespaces(t, "--net", "--mount", "--ipc", "--pid", "--fork", "--mount-proc")
	need.Programs(t, "ip", "curl", "setpriv", "pgrep", "pg_ctlcluster", "redis-server", "nginx", "gunicorn", "supervisord")
	page := read(t, repository+"doc/supervision.md")
	for _, row := range serverRows {
		starters := []string{"alone", "hold", "elect", "elect-check"}
		if row.signal == "TERM" {
			starters = append(starters, "hold-check")
		}
		for _, starter := range starters {
			t.Run(row.server+" "+row.signal+" "+starter, func(t *testing.T) {
				t.Parallel()
				want := row.alone
				if starter != "alone" && row.difference.name != "" {
					assert.T(t, strings.Contains(page, row.difference.name), "the manual lacks: "+row.difference.name)
					want = row.difference.seen
				}
				seen := filepath.Join(t.TempDir(), "seen")
				run(t, "testdata/servers.bash", row.server, row.signal, starter, seen)
				assert.Equal(t, want, strings.TrimSpace(read(t, seen)))
			})
		}
	}
}
