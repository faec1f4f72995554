package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// A drill is a script of doc/firedrill.md or testdata/drills.md, by its heading, and the cluster in which it is run.
type drill struct {
	name  string
	title string
	hosts int
	flags string
	wires bool // it cuts them
	rough bool // it makes them rough
	tls   bool // the hosts have certificates
	fatal bool // there is no cluster any more in the end
	alone bool // only host 1 survives
	disks bool // the hosts are durable
	spare bool // a further host replaces the last one
	basic bool // make test runs it; make test-slow runs the others
}

var drills = []drill{
	{name: "power cut", title: "A power cut", hosts: 3, disks: true, basic: true},
	{name: "replaced host", title: "A replaced host", hosts: 3, disks: true, spare: true},
	{name: "kill of 3", title: "A host crashes", hosts: 3, basic: true},
	{name: "kill of 5", title: "A host crashes", hosts: 5},
	{name: "second death", title: "Two crashes in a row", hosts: 3},
	{name: "stays away", title: "A host stays down", hosts: 3},
	{name: "short pause", title: "A short stall", hosts: 3, flags: "-timeout 10"}, // on a busy machine, the second takes longer
	{name: "long pause", title: "A long stall", hosts: 3},
	{name: "cut off", title: "A partitioned host", hosts: 3, wires: true, basic: true},
	{name: "minority", title: "A partitioned minority", hosts: 5, wires: true},
	{name: "one direction", title: "A one-way link", hosts: 3, wires: true},
	{name: "triangle", title: "A partial partition", hosts: 3, wires: true},
	{name: "rough", title: "Packet loss and jitter", hosts: 3, wires: true, rough: true},
	{name: "rolling restart", title: "A rolling upgrade", hosts: 3},
	{name: "restart of 2", title: "A rolling restart", hosts: 2},
	{name: "restart of 3", title: "A rolling restart", hosts: 3},
	{name: "restart of 5", title: "A rolling restart", hosts: 5},
	{name: "restart of 2 at once", title: "A simultaneous restart", hosts: 2},
	{name: "restart of 3 at once", title: "A simultaneous restart", hosts: 3},
	{name: "new secret", title: "Secret rotation", hosts: 3},
	{name: "expired", title: "All certificates have expired", hosts: 3, tls: true},
	{name: "majority lost", title: "Quorum loss", hosts: 3, flags: "-write-timeout 2", fatal: true, alone: true},
	{name: "escape", title: "The survivor escapes", hosts: 3, alone: true},
	{name: "all end", title: "A full shutdown", hosts: 3, fatal: true},
}

// testFlags are the flags of the nodes in all tests here. The drills of the manual use the same.
const testFlags = "-w false -timeout 3 -hist 100000"

func TestBasicDrills(t *testing.T) { runDrills(t, true) }

func TestFurtherDrills(t *testing.T) {
	need.Slow(t)
	runDrills(t, false)
}

// Each drill also works in dash. The runs in bash have the clients that check the cluster meanwhile.
func TestDrillsInDash(t *testing.T) {
	need.Slow(t)
	need.Programs(t, "dash")
	t.Parallel()
	scripts, done := drillScripts(t), map[string]bool{}
	for _, d := range slices.Backward(drills) { // the last drill takes longest
		if done[d.title] {
			continue
		}
		done[d.title] = true
		t.Run(d.name, func(t *testing.T) {
			d.prepare(t, "dash").sh(t, scripts[d.title])
		})
	}
}

// On real hosts, only DOOZER_URI has the secret. The drill reads the cluster with ask, from and plain commands.
func TestDrillWithSecret(t *testing.T) {
	need.Slow(t)
	need.Programs(t, "dash")
	t.Parallel()
	script := drillScripts(t)["A host stays down"]
	for shell, uri := range map[string]string{
		"bash": `$(addr 1),$(addr 2),$(addr 3)&sk=write`,
		"dash": `doozer:?sk=write&ca=$(addr 1)&ca=$(addr 2)&ca=$(addr 3)`,
	} {
		t.Run(shell, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, Options{Hosts: 3, Flags: testFlags, Shell: shell})
			c.sh(t, `
				export DOOZER_RWSECRET=write DOOZER_ROSECRET=read
				doozer() { env -u DOOZER_RWSECRET -u DOOZER_ROSECRET doozer "$@"; }
				start 1 2 3
				fails doozer get /ctl/name
				DOOZER_URI="`+uri+`"
				voting 1 2 3
				`+script)
		})
	}
}

// A drill stops at its check if the cluster has lost the data, or if the failure has not happened.
func TestDrillsNoticeWrongResults(t *testing.T) {
	need.Slow(t)
	need.Programs(t, "dash")
	t.Parallel()
	scripts := drillScripts(t)
	for _, v := range []struct{ title, sabotage, check string }{
		{"A simultaneous restart", `restart() { wipe; start "$@"; }`, `[ "$(doozer get /drill/kept)" = "from before" ]`},
		{"Quorum loss", `kill() { :; }`, `fails ask 1 put /drill/lost "nobody agrees" 2>$dir/said`},
	} {
		for _, shell := range []string{"dash", "bash"} {
			t.Run(v.title+" in "+shell, func(t *testing.T) {
				c := drill{hosts: 3}.prepare(t, shell)
				script := strings.Replace(scripts[v.title], v.check, "echo before the check\n"+v.check+"\necho after the check", 1)
				out, err := c.Sh(v.sabotage + "\n" + script)
				assert.T(t, err != nil && strings.Contains(out, "before the check"), out, err)
				assert.T(t, !strings.Contains(out, "after the check"), out)
			})
		}
	}
}

// prepare makes the test parallel, and starts the cluster of the drill.
func (d drill) prepare(t *testing.T, shell string) *Cluster {
	if d.wires {
		needHosts(t)
	}
	t.Parallel()
	hosts := d.hosts
	if d.spare {
		hosts++
	}
	c := newCluster(t, Options{Hosts: hosts, Founders: d.hosts, Flags: testFlags + " " + d.flags, Netem: d.rough, Shell: shell})
	if d.disks {
		c.sh(t, fmt.Sprintf("disks $(seq %d)", hosts))
	}
	if d.tls {
		c.sh(t, "certify 30 $(seq $founders)")
	}
	c.sh(t, "start $(seq $founders); voting $(seq $founders)")
	return c
}

// hostsOfClients returns how many hosts the workload uses. The workload accepts no loss of a write that a client has seen. If a
// quorum without disks crashes, that holds only for the clients of the survivor.
func (d drill) hostsOfClients() int {
	if d.alone {
		return 1
	}
	return d.hosts
}

// runDrills runs the drills that are basic, or all others.
func runDrills(t *testing.T, basic bool) {
	t.Parallel()
	scripts := drillScripts(t)
	for _, d := range drills {
		if d.basic != basic {
			continue
		}
		script, ok := scripts[d.title]
		assert.T(t, ok, "no drill "+d.title)
		t.Run(d.name, func(t *testing.T) {
			c, remaining := d.prepare(t, ""), UpTo(d.hosts)
			if d.spare {
				remaining[d.hosts-1] = c.Hosts
			}
			w := c.work(t, d.hostsOfClients())
			w.keepsRevs = d.disks
			w.progress(t)
			c.sh(t, script)
			if d.fatal {
				assert.Equal(t, nil, w.EndWithCluster())
				return
			}
			w.progress(t)
			t.Logf("longest time without a write: %v", w.Gap())
			w.end(t, remaining...)
		})
	}
}

// The preparation, the change to a cluster without journals and the clean-up work as typed. A node without a journal
// would hold up the clean-up if it got SIGTERM.
func TestDrillPreparationAndCleanUp(t *testing.T) {
	needHosts(t)
	t.Parallel()
	blocks := regexp.MustCompile(`(?m)(^    .*\n)+`).FindAllString(readDoc(t, "firedrill.md"), -1)
	assert.Equal(t, 3, len(blocks))
	prepare, cleanUp, withoutJournals := strings.Replace(blocks[0], ". doc/firedrill.sh", "", 1), blocks[1], blocks[2]
	c := newCluster(t, Options{Hosts: 1, Founders: 3, Flags: testFlags})
	c.sh(t, "nohosts 1\n"+prepare+`
		[ -s $dir/disk.1/journal ]
		`+withoutJournals+`
		[ ! -e $dir/disk.1 ]
		`+cleanUp+`
		[ "$(status 1) $(status 2) $(status 3)" = "137 137 137" ]
		! ip link show ${yard}0
		hosts 1`)
}

// The steps between the drills work as typed. A second preparation on the same machine fails, and leaves the first intact.
func TestStepsBetweenDrills(t *testing.T) {
	need.Slow(t)
	needHosts(t)
	need.Programs(t, "dash", "openssl")
	t.Parallel()
	blocks := regexp.MustCompile(`(?m)(^    .*\n)+`).FindAllString(drillPages(t), -1)
	prepare, cleanUp := strings.Replace(blocks[0], ". doc/firedrill.sh", "", 1), blocks[1]
	for _, shell := range []string{"dash", "bash"} {
		t.Run(shell, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, Options{Hosts: 1, Founders: 3, Flags: testFlags, Shell: shell})
			c.sh(t, "nohosts 1")
			c.Hosts = 5 // so that a failure leaves no node running
			results := make(chan error)
			for range 2 {
				go func() {
					_, err := c.Sh(prepare)
					results <- err
				}()
			}
			first, second := <-results, <-results
			assert.T(t, (first == nil) != (second == nil), first, second)
			assert.T(t, strings.Contains(fmt.Sprint(first, second), "does another drill use"), first, second)
			c.sh(t, "eventually voters 3\n"+strings.Join(blocks[2:], "eventually voters $founders\neventually doozer nop\n")+"eventually doozer nop\n"+cleanUp+"hosts 5")
		})
	}
}

// A shell that has read the functions keeps the commands with the same names. The functions do not change the network of
// a host without a namespace.
func TestDrillFunctionsLeaveMachineUnchanged(t *testing.T) {
	needHosts(t)
	t.Parallel()
	c := newCluster(t, Options{Hosts: 1})
	c.sh(t, `
		yard=
		[ "$(echo abcdef | cut -c2-3)" = bc ]
		[ "$(id -u)" = "$(command id -u)" ]
		for word in cut deaf mute heal rough smooth; do
			! $word 1 2>said
			grep "no host with a network of its own: 1" said
		done
		! deaf one 2>said
		grep "no host with a network of its own: one" said
		! nft list table inet drill 2>said`)
}

// A script fails if a command fails that must succeed, or succeeds that must fail.
func TestScriptsFail(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Options{Hosts: 1})
	for _, script := range []string{"false; true", "fails true; true", "! true\ntrue", "for n in 1; do\n\t! true\ndone; true"} {
		_, err := c.Sh(script)
		assert.T(t, err != nil, script)
	}
	c.sh(t, "! false\ntrue")
}

// Each drill in the documents is run by a test.
func TestDrillsAreTested(t *testing.T) {
	assert.Equal(t, 2*len(drillScripts(t)), strings.Count(drillPages(t), "```"), "a block is not the one script of a section")
	for title := range drillScripts(t) {
		run := false
		for _, d := range drills {
			run = run || d.title == title
		}
		assert.T(t, run, "no test runs the drill "+title)
	}
}

// drillPages returns the drills of the manual, followed by the further ones.
func drillPages(t *testing.T) string {
	t.Helper()
	return readDoc(t, "firedrill.md") + contentOf(t, filepath.Join("testdata", "drills.md"))
}

// drillScripts returns the scripts of the documents by their headings.
func drillScripts(t *testing.T) map[string]string {
	t.Helper()
	scripts := map[string]string{}
	for _, section := range strings.Split(drillPages(t), "\n## ")[1:] {
		title, body, _ := strings.Cut(section, "\n")
		if _, script, ok := strings.Cut(body, "```sh\n"); ok {
			scripts[title], _, _ = strings.Cut(script, "```")
		}
	}
	assert.T(t, len(scripts) > 0, "no drills in doc/firedrill.md")
	return scripts
}

// readDoc returns a document in the directory of firedrill.sh.
func readDoc(t *testing.T, name string) string {
	t.Helper()
	words, err := functionsFile()
	assert.Equal(t, nil, err)
	text, err := os.ReadFile(filepath.Join(filepath.Dir(words), name))
	assert.Equal(t, nil, err)
	return string(text)
}

// Each field of status -json is in doc/reference.md.
func TestStatusIsDocumented(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Options{Hosts: 1, Flags: testFlags})
	status := c.sh(t, "start 1; ask 1 status -json")
	text := readDoc(t, "reference.md")
	for _, field := range regexp.MustCompile(`"(\w+)":`).FindAllStringSubmatch(status, -1) {
		assert.T(t, strings.Contains(text, "`"+field[1]+"`"), "not in doc/reference.md: "+field[1])
	}
}
