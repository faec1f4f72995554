package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/need"
)

// An alertCase is a failure or a procedure, with all alerts that it raises.
type alertCase struct {
	name    string
	covers  []string // parts of the entries of the manual that describe the case: see TestEachFailureHasItsAlerts
	routine bool     // the case is a procedure, so it must not page

	hosts   int    // 0 means 3. One more is a spare
	prepare string // precedes the first start, and each script; "" gives each host a disk
	script  string // may add phases: see scrapeWords
	corrupt int    // if set, this host's journal gets another value after the script
	then    string // a script that runs after that
	each    string // a script that runs before each look at the final state

	lasts time.Duration // the final state; 0 means finalPhase
	grows string        // a pattern of series that rise in the final state, for faults that no test can cause in time

	want alerts
}

// alerts has a pattern by the name of an alert and the hosts that raise it, such as "Trouble 12". The summary and the
// description must match the pattern, as two lines. @2 stands for the address of host 2, and host2 is its instance.
type alerts map[string]string

func (a alerts) and(more alerts) alerts {
	all := maps.Clone(a)
	maps.Copy(all, more)
	return all
}

const (
	finalPhase = 16 * time.Minute // longer than the duration of any rule
	suspension = 75 * time.Second // of the locks after a forced recovery, in whole scrapes
	pageDelay  = 2 * time.Minute  // from the end of the scripts to the first page, unless the cluster still works

	// normalAge is exceeded only by a silence or a lag that would go on growing.
	normalAge = 5 * time.Second
)

// Scripts for alertCase.prepare.
const (
	withEviction = `disks 1 2 3; flags="$flags -timeout 3"`
	onSmallDisks = `for n in $(seq $founders); do [ -d disk.$n ] || { disks $n; small $n; }; done`
	onRemoteDisk = `[ -d disk.1 ] || { disks 1 2 3; for n in $remote; do remote $n; done; }`
)

var (
	// host3Missing is what hosts 1 and 2 raise. Their pages begin with the host that is missing.
	host3Missing = alerts{
		"NoFailureTolerated 12": `^Voter @3 [^@\n]*\. The next failure`,
		"Trouble 12":            `: Voter @3 `,
	}
	host3Down = host3Missing.and(alerts{"Down 3": `^host3 is down`, "DiskUnhealthy 12": `^the disk of @3 `})
	host3Dead = host3Down.and(alerts{"MemberSilent 12": `^@3 has not been heard by`})

	allDown   = alerts{"Down 123": `waiting for its cluster, or have a wrong or expired certificate`, "Absent": `no node`}
	suspended = alerts{"LocksSuspended 123": `nobody can get a lock`, "Trouble 123": `Locks are suspended`}
)

var alertCases = []alertCase{
	// Routine procedures.
	{name: "a first start, an import and a backup", covers: []string{"A production cluster"}, routine: true, prepare: withSecret + `
		[ -e ca.pem ] || certify 700 1 2 3`, script: `import; rests_for 60; ask 1 backup saved`},
	{name: "a single node", routine: true, hosts: 1},
	{name: "a rolling restart", covers: []string{"Restart"}, routine: true, script: `
		for n in 1 2 3; do stop $n; serves_for 45; start $n; rests_for 15; done`},
	{name: "all hosts restart", covers: []string{"some or all hosts have crashed", "After a power cut"}, routine: true, script: `
		import; rests_for 60; crash 1 2 3; lasts 45; start 1 2 3`},
	{name: "a host is replaced", covers: []string{"Add, replace or remove a host"}, routine: true, script: `
		disks 4; run 4 -a $(list 1 2 4); serving 4; echo 1 2 3 4 >targets; serves_for 45
		ask 1 member replace $(addr 3) $(addr 4); rests_for 300; stop 3; echo 1 2 4 >targets`},
	{name: "a host is added and removed", routine: true, script: `
		disks 4; run 4 -a $(list 1 2 3 4); serving 4; echo 1 2 3 4 >targets; serves_for 45
		ask 1 member add $(addr 4); rests_for 1200; ask 1 member remove $(addr 4); stop 4; echo 1 2 3 >targets`},
	{name: "a disk is replaced", covers: []string{"one host's disk is damaged or gone"}, routine: true, script: `
		import; rests_for 60; stop 3; rm -r disk.3/*; serves_for 45; start 3`},
	{name: "a cluster becomes durable", covers: []string{"Choose the storage"}, routine: true, prepare: withoutDisks, script: `
		for n in 1 2 3; do stop $n; disks $n; start $n; voting 1 2 3; serves_for 15; done; advises 1 'most disks have'`},

	// Mistakes of clients.
	{name: "files are changed, a lock stays, and an observer refuses writes",
		covers: []string{"the wrong files", "a lock is never released", "READONLY"}, script: `
		ask 1 del /kept -1; doozer lock /held tail -f --pid=$(pid 1) /dev/null &>/dev/null & retry ask 1 get /held
		run 4 -a $(list 1 2 3) -etcd $net.4:2379; serving 4; echo 1 2 3 4 >targets; rests_for 60
		fails ask 4 put /refused 1
		curl -s --noproxy '*' $net.4:2379/v3/kv/put -d '{"key":"aw=="}' | grep '"code"'`},
	{name: "the quota is reached", covers: []string{"database space exceeded"}, prepare: `disks 1 2 3; flags="$flags -quota 1M"`,
		script: `head -c 900000 /dev/zero | ask 1 set /largest -1; exceed; while head -c 3000 /dev/zero | ask 1 set /small/$RANDOM -1; do :; done`,
		want:   alerts{"QuotaFull 123": `has reached the quota`, "QuotaAlmostFull 123": `% of the quota`, "Trouble 123": `Delete files`}},
	{name: "no connection is left", covers: []string{"too many connections"}, prepare: `disks 1 2 3; flags="$flags -max-conns 8"`, script: `
		for k in $(seq 12); do exec {fd}<>/dev/tcp/$net.3/$port; done; logs 3 'too many connections'`,
		want: alerts{"ConnectionsRefused 3": `-max-conns`}},

	// Hosts and links.
	{name: "a host crashes", covers: []string{"a minority crashes"}, script: `crash 3`, want: host3Dead},
	{name: "a host stalls", script: `kill -STOP $(pid 3)`, want: host3Dead},
	{name: "a host stays down", covers: []string{"one of three hosts is destroyed"}, prepare: withEviction,
		script: `crash 3; advises 1 'is gone'; advises 2 'is gone'`, want: host3Down},
	// Host 3 stalls before or after it gets its vote. The pages name the host in both cases.
	{name: "a host stalls during a recovery", covers: []string{"a minority fails during a recovery"}, prepare: withEviction, script: `
		crash 1 2 3; launch 1 2 3; serving 3; kill -STOP $(pid 3)`, want: host3Down.and(alerts{
		"NoFailureTolerated 12": `^(Voter|Slots without a voter: 1\. The quorum lacks the disk of) @3[ :][^@\n]*\. The next failure`,
		"Trouble 12":            `: (Voter|Slots without a voter: 1\..* the disk of) @3[ :]`,
	})},
	{name: "a host crashes every two minutes", script: `for k in 1 2 3 4; do crash 3; start 3; rests_for 120; done`,
		want: alerts{"Restarting 3": `^host3 has restarted 4 times`}},
	{name: "a host does not join", covers: []string{"looking for the cluster", "A host does not join"}, script: `
		stop 3; flags="$flags -c other" launch 3; advises 3 'the name \(-c\)'`, want: host3Down},
	{name: "a host is cut off", script: `cut 3 1; cut 3 2`, want: host3Missing.and(alerts{
		"MemberSilent 12": `^@3 has not been heard by`,
		"WritesBlocked 3": `^host3 has no quorum.*\nAs seen from host3: .*@1`, "Trouble 3": `As seen from host3`,
	})},
	{name: "a link is broken", script: `cut 1 3; import`, want: alerts{
		"NoFailureTolerated 1": `^Voter @3 .*\nAs seen from host1`, "MemberSilent 1": `^@3 has not been heard by host1`, "Trouble 1": `@3`,
		"NoFailureTolerated 3": `^Voter @1 .*\nAs seen from host3`, "MemberSilent 3": `^@1 has not been heard by host3`, "Trouble 3": `@1`,
	}},
	{name: "a host gets no large packets", covers: []string{"a voter that lags"}, script: `
		block 3 'add rule inet drill in iifname != lo meta length gt 1420 drop'; head -c 3000 /dev/zero | ask 1 set /large -1`,
		each: `ask 1 put /probe 1`, want: alerts{
			"NoFailureTolerated 12": `^The quorum lacks the disk of @3: its host has not got`, "Trouble 123": `MTU`, "MemberBehind 123": `^@3 is \d+ decisions behind`,
		}},
	{name: "a quorum crashes", covers: []string{"a quorum crashes", "no majority", "A lost majority"}, script: `crash 2 3`, want: alerts{
		"Down 23": `is down`, "WritesBlocked 1": `Start doozerd on @[23]`, "Trouble 1": `@2`, "DiskUnhealthy 1": `^the disk of @[23] `,
	}},
	{name: "all hosts are down", script: `crash 1 2 3`, want: allDown},

	// Disks.
	{name: "a disk hangs", covers: []string{"the disk has stored nothing"}, prepare: `remote=3; ` + onRemoteDisk,
		script: `hang 3; ask 1 put /probe 1; logs 3 'stored nothing'`, each: `ask 1 put /probe 1`, want: alerts{
			"NoFailureTolerated 123": `^.*The quorum lacks the disk of @3: the disk has stored nothing`, "Trouble 123": `@3: the disk has stored nothing`,
			"DiskUnhealthy 123": `^the disk of @3 .*\n.*stored nothing`, "JournalBehind 3": `disk.3/journal is .* behind`,
		}},
	{name: "a disk returns errors", covers: []string{"input/output error"}, script: `
		strace -f -o /dev/null -p $(pid 3) -e trace=fsync,fdatasync -e inject=fsync,fdatasync:error=EIO &>/dev/null &
		retry eval 'ask 1 put /probe 1; grep "input/output error" log.3'`, each: `ask 1 put /probe 1`, want: alerts{
		"NoFailureTolerated 123": `The quorum lacks the disk of @3: .*input/output error`, "Trouble 123": `@3: .*input/output error`,
		"DiskUnhealthy 123": `^the disk of @3 .*\n.*input/output error`, "JournalBehind 3": `disk.3/journal is .* behind`,
	}},
	{name: "a second node is started on a journal", script: `
		! $(host 4) doozerd -l $(addr 4) -w false -a $(list 1 2 3 4) -journal $dir/disk.3/journal -durable 2>refusal
		grep 'it is another doozerd' refusal`},
	{name: "the volumes are almost full", prepare: onSmallDisks, script: `almost_fill 1 2 3`,
		want: alerts{"Warning 123": `the volume of its journal is almost full`}},
	{name: "the volume of a single node is almost full", hosts: 1, prepare: onSmallDisks, script: `almost_fill 1`,
		want: alerts{"Warning 1": `the volume of its journal is almost full`}},
	{name: "all disks are full", covers: []string{"a quorum of the disks stalls or is full", "a disk is full"}, prepare: onSmallDisks, script: `fill 1 2 3`,
		each: `while head -c 500000 /dev/zero | ask 1 set /large -1; do :; done`, want: alerts{
			"WritesBlocked 123": `no space left`, "Trouble 123": `no space left`, "DiskUnhealthy 123": `no space left`,
			"Warning 123": `volume`, "JournalBehind 123": `is .* behind`, "OutcomeUnknown 1": `of \d+ write`,
		}},
	{name: "most disks are destroyed", covers: []string{"a quorum of the disks is destroyed"}, script: `
		crash 1 2 3; rm -r disk.[23]/*; launch 1 2 3; advises 1 salvage`, want: allDown},
	// Each host that joins compares its data with that of the others, and reports a difference. So only host 3 may join late.
	{name: "a journal was corrupt", covers: []string{"was corrupt"}, script: `crash 1 2 3`, corrupt: 3, then: `start 1 2; start 3`,
		want: alerts{"Trouble 3": `corrupt`}},
	{name: "two journals differ", covers: []string{"no quorum of the disks agrees"}, script: `crash 1 2 3`, corrupt: 3,
		then: `launch 1 3; advises 1 'differs from that of'`, want: allDown},
	{name: "a disk was copied", covers: []string{"copies of the disks"}, script: `
		crash 1 2 3; rm -r disk.2; cp -a disk.3 disk.2; launch 1 2; advises 1 'may still have the original'`, want: allDown},
	{name: "a disk has moved", script: `
		crash 3; mv disk.3 disk.4; run 4 -a $(list 1 4 5); echo 1 2 4 >targets; advises 1 'does not count at another address'`,
		want: alerts{
			"NoFailureTolerated 12": `^A disk does not count at another address`, "Trouble 124": `that of @3 is at @4`,
			"DiskUnhealthy 124": `^the disk of @3 `, "MemberSilent 12": `^@3 `,
		}},

	// Lost data, and forced recoveries.
	{name: "the cluster comes back empty", covers: []string{"A late volume"}, script: `
		import; rests_for 60; crash 1 2 3; lasts 45; detach 1 2 3; start 1 2 3`,
		want: alerts{"DataLost 123": `without the data of its cluster`}},
	{name: "a host runs a second cluster", covers: []string{"a second cluster runs", "Split brain"}, script: `
		import; rests_for 60; crash 1 2 3; rm -r disk.3/*; run 3; serving 3; start 1 2`,
		want: alerts{
			"SplitBrain 12": `second cluster`, "NoFailureTolerated 12": `a second cluster runs on @3`, "Trouble 12": `a second cluster runs on @3`,
			"DataLost 3": `without the data`, "Warning 3": `another cluster`,
		}},
	{name: "a host escapes", covers: []string{"a majority of the hosts is gone permanently"}, lasts: suspension, script: `
		crash 2 3; rm -r disk.[23]/*; retry ask 1 escape $(ask 1 self); launch 2 3; well 1 2 3`, want: suspended},
	{name: "a journal is salvaged", covers: []string{"a majority of the disks is damaged or gone", "restored from snapshots", "Disaster recovery"}, lasts: suspension, script: `
		crash 1 2 3; rm -r disk.[23]/*; doozer salvage disk.1/journal; launch 1 2 3; well 1 2 3`, want: suspended},
	{name: "two journals are salvaged", script: `
		crash 1 2 3; rm -r disk.3/*; doozer salvage disk.1/journal; doozer salvage disk.2/journal; launch 1 2 3
		advises 3 'salvaged on two hosts'`, want: allDown},
	{name: "the cluster starts from a backup", covers: []string{"no journal is left"}, lasts: suspension, script: `
		ask 1 backup saved; import; rests_for 60; crash 1 2 3; rm -r disk.?/*; cp saved disk.1/journal; launch 1 2 3; well 1 2 3`, want: suspended},

	// Certificates and secrets.
	{name: "certificates of another CA are installed", prepare: withTLS, script: `
		mkdir other; dir=$dir/other certify 30 1 2 3; cp other/{cert,key}?.pem .; kill -HUP $(cat pid.?)`, want: allDown},
	{name: "certificates expire", prepare: `disks 1 2 3; [ -e ca.pem ] || certify 1 1 2 3`, script: `certify 0 1 2 3; kill -HUP $(cat pid.?)`,
		want: allDown.and(alerts{"CertificateExpires 123": `-tlscert of host. expires in 23h`})},
	{name: "an intermediate certificate expires soon", hosts: 1, prepare: `disks 1; [ -e ca.pem ] || certify 700 1`, script: `
		mkdir chain; openssl req -x509 -key key1.pem -subj /CN=intermediate -days 5 -CA ca.pem -CAkey ca-key.pem -out chain/ca.pem
		cp key1.pem chain/ca-key.pem; dir=$dir/chain certify 700 1
		cp chain/key1.pem .; cat chain/{cert1,ca}.pem >cert1.pem; kill -HUP $(pid 1)`,
		want: alerts{"CertificateExpires 1": `-tlscert of host1 expires in 4d`}},
	{name: "everybody may write", prepare: `disks 1 2 3; export DOOZER_RWSECRET=write--or-none; ask() { DOOZER_RWSECRET= doozer -a $(addr $1) "${@:2}"; }`,
		want: alerts{"Warning 123": `clients may write without the administrator's secret`}},
	{name: "a host has other secrets", covers: []string{"permission denied"},
		prepare: withSecret + `; export DOOZER_PEERSECRET=peer`, script: `DOOZER_RWSECRET=other relaunch 3`,
		want: alerts{"Trouble 12": `@3 asks for another secret`, "Trouble 3": `@1 asks for another secret`}},

	// Faults that take too long to cause, or that need a bug.
	{name: "decisions conflict, writes are slow, and more", hosts: 1, script: `ask 1 put /probe 1`,
		grows: `conflicts_total|log_dropped_total|failure_report|lock_ends_total|member_lag|write_seconds_bucket.*le="(10|\+Inf)"`, lasts: 20 * time.Minute, want: alerts{
			"Conflict 1": `two different decisions`, "LogDropped 1": `cannot write its log`, "WritesSlow 1": `write latency at host1`,
			"ClientsFailing": `checks, registrations or renders fail`, "MemberBehind 1": `decisions behind`,
			"MasterKeepsFailing": `keep failing`,
		}},
}

// alertWords adds to scrapeWords.
const alertWords = `
	import() { seq 1000 | jq -Rn '[inputs | {key: ., value: .}] | from_entries' >data.json; ask 1 import /data data.json; }
	almost_fill() { for n; do fallocate -l $(($(df -B1 --output=avail disk.$n | tail -n 1) - 1300000)) disk.$n/filler; done; }
`

// Each failure raises exactly the alerts of its row, and they name the host or the cause.
func TestAlerts(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	for _, a := range alertCases {
		t.Run(a.name, func(t *testing.T) {
			t.Parallel()
			need.Root(t)
			need.Programs(t, "bindfs", "curl", "fallocate", "jq", "openssl", "promtool", "ps", "strace")
			needHosts(t)
			a.run(t)
		})
	}
}

func TestEachRuleFires(t *testing.T) {
	isWanted := map[string]bool{}
	for _, a := range alertCases {
		for key := range a.want {
			isWanted["Doozerd"+strings.Fields(key)[0]] = true
		}
	}
	assert.Equal(t, slices.Sorted(slices.Values(ruleNames(t))), slices.Sorted(maps.Keys(isWanted)))
}

// The entries are the first cells in the tables of failures and symptoms, and the headings of the procedures.
func TestEachFailureHasItsAlerts(t *testing.T) {
	tables := regexp.MustCompile(`(?m)^\| (?:failure|what has happened|symptom) \|.*\n.*\n((?:\|.*\n)+)`)
	firstCells := regexp.MustCompile(`(?m)^\| (.*?) \|`)
	headings := regexp.MustCompile(`(?m)^## (.*)`)
	guarantees, procedures := contentOf(t, docFile("guarantees.md")), contentOf(t, docFile("repair.md"))+contentOf(t, docFile("run.md"))
	entries := headings.FindAllStringSubmatch(procedures, -1)
	found := tables.FindAllStringSubmatch(guarantees+procedures, -1)
	assert.Equal(t, 3, len(found))
	for _, table := range found {
		entries = append(entries, firstCells.FindAllStringSubmatch(table[1], -1)...)
	}
	covered := []string{"Choose a recovery", "Symptoms", "another message", "Sizing"} // these describe no event
	covered = append(covered, "small reads work")                                     // only the client notices
	for _, a := range alertCases {
		covered = append(covered, a.covers...)
	}
	for _, entry := range entries {
		if !slices.ContainsFunc(covered, func(part string) bool { return strings.Contains(entry[1], part) }) {
			t.Errorf("no row of alertCases covers %q", entry[1])
		}
	}
}

func (a alertCase) run(t *testing.T) {
	founders := cmp.Or(a.hosts, 3)
	c, err := New(bins, Options{Hosts: founders + 1, Founders: founders, Flags: "-w :8000 -timeout 600"})
	assert.Equal(t, nil, err)
	defer func() {
		if t.Failed() {
			t.Log(c.Logs())
		}
		_, _ = c.Sh(`kill -9 $(cat $dir/server.*) || :; umount --lazy $dir/disk.* || :`) // most cases have none
		c.Close()
	}()
	words := adviceWords + remedyWords + scrapeWords + alertWords + cmp.Or(a.prepare, `disks $(seq $founders)`) + "\n"
	c.sh(t, words+`seq $founders >targets; start $(<targets); retry ask 1 put /kept precious; stored precious; rests_for 60`+"\n"+a.script)
	if a.corrupt != 0 {
		replaceValue(t, filepath.Join(c.File("disk", a.corrupt), "journal"), "precious", "previous")
		c.sh(t, words+a.then)
	}
	before := readPhases(t, c)
	var end time.Duration
	for _, p := range before {
		end += p.lasts
	}

	// The nodes need seconds to notice a fault, so their final state is the first one that raises the right alerts.
	looks := time.NewTicker(time.Second)
	defer looks.Stop()
	for begin := time.Now(); ; <-looks.C {
		c.sh(t, words+a.each+"\nscrape")
		final := phase{lasts: cmp.Or(a.lasts, finalPhase), metrics: readScrapes(t, filepath.Join(c.dir, "scraped")), grows: a.isGrowing}
		faults := []string{"no member is silent"}
		if !a.awaitsSilence(final) {
			faults = a.judge(c, evaluate(t, append(slices.Clip(before), final)), end)
		}
		if len(faults) == 0 {
			return
		}
		assert.T(t, time.Since(begin) < e2e.Patience, strings.Join(faults, "\n"))
	}
}

// longSilence matches a silence of normalAge or more.
var longSilence = regexp.MustCompile(`(?m)^doozerd_member_silence_seconds.* ([5-9]|\d\d)[0-9.]*$`)

// awaitsSilence reports that a phase is too early for the alerts of the case. That saves runs of promtool.
func (a alertCase) awaitsSilence(p phase) bool {
	isWanted := slices.ContainsFunc(slices.Collect(maps.Keys(a.want)), func(key string) bool { return strings.HasPrefix(key, "MemberSilent") })
	return isWanted && !slices.ContainsFunc(slices.Collect(maps.Values(p.metrics)), longSilence.MatchString)
}

// isGrowing lets ages grow with the stretched time.
func (a alertCase) isGrowing(series string, value float64) bool {
	isAge := strings.HasPrefix(series, "doozerd_member_silence_seconds") || strings.HasPrefix(series, "doozerd_journal_behind_seconds")
	return isAge && value > normalAge.Seconds() || a.grows != "" && regexp.MustCompile(a.grows).MatchString(series)
}

// judge returns how the alerts differ from those of the case, whose final state began at the given time.
func (a alertCase) judge(c *Cluster, fired []firing, begin time.Duration) []string {
	patterns := map[string]*regexp.Regexp{}
	for key, pattern := range a.want {
		name, hosts, _ := strings.Cut(key, " ")
		for _, host := range strings.Split(cmp.Or(hosts, " "), "") {
			patterns[strings.TrimSpace(name+" "+host)] = regexp.MustCompile(pattern)
		}
	}
	addrs := regexp.MustCompile(regexp.QuoteMeta(c.net) + `\.(\d):8046`)
	faults, hasFired := map[string]string{}, map[string]bool{}
	for _, f := range fired {
		key := strings.TrimSpace(f.name + " " + f.host)
		text := addrs.ReplaceAllString(f.text, "@$1")
		isOutage := f.name != "NoFailureTolerated"
		isLate := isOutage && !hasFired[key] && f.at-begin > pageDelay
		hasFired[key] = true
		switch pattern := patterns[key]; {
		case pattern == nil:
			faults[key] = fmt.Sprintf("%s is unexpected: %q", key, text)
		case !pattern.MatchString(text):
			faults[key] = fmt.Sprintf("%s does not match %q: %q", key, pattern, text)
		case f.isPage && a.routine:
			faults[key] = key + " pages for a routine procedure"
		case f.isPage && isLate:
			faults[key] = fmt.Sprintf("%s pages only after %v", key, f.at-begin)
		}
	}
	for key := range patterns {
		if !hasFired[key] {
			faults[key] = key + " is missing"
		}
	}
	return slices.Sorted(maps.Values(faults))
}
