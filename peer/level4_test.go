package peer

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/version"
	"github.com/ha/doozerd/peer/internal/core"
	"github.com/ha/doozerd/store"
)

const lastRelease = "1.17.0"

// atLevel3 returns the voters A, B and C, of these releases. They keep their level until mayRaise.
func atLevel3(t *testing.T, releases ...string) *rig {
	t.Helper()
	r := newRig(t)
	r.keepsLevel, r.timeout = true, time.Minute
	r.tune = func(c *Config) { c.Version = releases[c.ID[0]-'A'] }
	r.settle(3, 3)
	assert.Equal(t, nil, r.grant("A"))
	return r
}

// mayRaise lets the processes that run this release, and all later ones, raise the level as a daemon does.
func (r *rig) mayRaise() {
	r.keepsLevel = false
	for _, c := range r.cores {
		c.Config().KeepLevel = c.Config().Version == lastRelease
	}
}

// stopInOrder ends a process as SIGTERM does, so that it is no member afterwards.
func (r *rig) stopInOrder(id string) {
	r.t.Helper()
	r.cores[id].Leave()
	r.until(id+" has left", 10*time.Second, r.cores[id].Left)
	r.kill(id)
	r.until(id+" is no member", 10*time.Second, func() bool { return !isRegistered(r.cores["A"].Store().Snapshot(), id) })
}

// waitsFor fails unless the cluster stays at level 3, and the status of A names just these hosts, and no command.
func (r *rig) waitsFor(hosts string) {
	r.t.Helper()
	r.run(5 * time.Second)
	s := r.cores["A"].Status()
	assert.Equal(r.t, store.LevelKeys, s.Level)
	assert.T(r.t, slices.ContainsFunc(s.Advice, func(text string) bool { return strings.HasSuffix(text, "waits for "+hosts) }), s.Advice)
	assert.T(r.t, !strings.Contains(strings.Join(slices.Concat(s.Advice, s.Trouble), " "), "doozer upgrade"), s.Advice, s.Trouble)
}

// reachesLevel4 fails unless all processes get there, and none speaks of the level any more.
func (r *rig) reachesLevel4(within time.Duration) {
	r.t.Helper()
	for id, c := range r.cores {
		r.until(id+" is at level 4", within, c.HasLevel4)
		s := c.Status()
		assert.T(r.t, !strings.Contains(strings.Join(slices.Concat(s.Advice, s.Trouble), " "), "level"), s.Advice, s.Trouble)
	}
}

func (r *rig) upgrade(at string) error {
	result := errPending
	r.cores[at].RaiseToLevel4(func(err error) { result = err })
	r.until("an answer to the raise", time.Second, func() bool { return result != errPending })
	return result
}

func TestClusterRaisesItselfWhenTheLastHostIsUpgraded(t *testing.T) {
	r := atLevel3(t, version.Version, "2.0.0", lastRelease, version.Version)
	r.mayRaise()
	r.waitsFor("10.0.0.3:1")
	r.kill("C")
	r.waitsFor("10.0.0.3:1")
	r.join("D", "10.0.0.3:1", "A")
	r.reachesLevel4(10 * time.Second)
}

func TestOneUpgradedHostChangesNothing(t *testing.T) {
	r := atLevel3(t, version.Version, lastRelease, lastRelease)
	r.mayRaise()
	r.waitsFor("10.0.0.2:1, 10.0.0.3:1")
	assert.Equal(t, []string{}, r.cores["A"].Status().Trouble)
}

// The host may have gone back to the last release, whose process is no member yet.
func TestRaiseWaitsForALiveLinkToEachMember(t *testing.T) {
	r := atLevel3(t, version.Version, version.Version, version.Version)
	r.cut["C"] = true
	r.run(leastSilence)
	r.mayRaise()
	r.waitsFor("10.0.0.3:1")
	r.cut["C"] = false
	r.reachesLevel4(10 * time.Second)
}

func TestRaiseWaitsForAStoppedHost(t *testing.T) {
	for name, list := range map[string]func(*rig){
		"of -a": func(r *rig) {
			for id := range r.cores {
				r.reconfigure(id, func(c *core.Config) { c.Attach = strings.Fields(threeHosts) })
			}
		},
		"of the disks": func(r *rig) { assert.Equal(r.t, nil, r.set("A", ctl.DisksPath, threeHosts+"\n")) },
	} {
		t.Run(name, func(t *testing.T) {
			r := atLevel3(t, version.Version, version.Version, lastRelease, version.Version)
			list(r)
			r.mayRaise()
			r.stopInOrder("C")
			r.waitsFor("10.0.0.3:1")
			r.join("D", "10.0.0.3:1", "A")
			r.reachesLevel4(10 * time.Second)
		})
	}
}

func TestRaiseWaitsForAnObserver(t *testing.T) {
	r := atLevel3(t, version.Version, version.Version, version.Version, lastRelease, version.Version, version.Version)
	r.observe("D", "10.0.0.4:1", "A")
	r.observe("E", "10.0.0.5:1", "B")
	r.mayRaise()
	r.waitsFor("10.0.0.4:1")
	r.kill("E")
	r.stopInOrder("D")
	r.waitsFor("10.0.0.5:1")
	r.join("F", "10.0.0.5:1", "C")
	r.reachesLevel4(10 * time.Second)
}

func TestRaiseAcceptsAnotherNameOfAMember(t *testing.T) {
	r := atLevel3(t, version.Version, version.Version, version.Version)
	for id := range r.cores {
		r.reconfigure(id, func(c *core.Config) { c.Attach = []string{"db2:1"} })
	}
	r.mayRaise()
	r.waitsFor("db2:1")
	r.cores["A"].Met("db2:1", "B")
	r.reachesLevel4(10 * time.Second)
}

func TestOperatorRaisesWhileAHostIsDown(t *testing.T) {
	r := atLevel3(t, version.Version, version.Version, lastRelease)
	r.mayRaise()
	r.kill("C")
	r.waitsFor("10.0.0.3:1")
	assert.Equal(t, nil, r.upgrade("A"))
	r.reachesLevel4(time.Second)
}

func TestBlockedRaiseIsAProblemAndIsRepeatedRarely(t *testing.T) {
	const blocker = store.Level4Path + "/file"
	r := atLevel3(t, version.Version, version.Version, version.Version)
	assert.Equal(t, nil, r.set("A", blocker, ""))
	r.mayRaise()
	r.run(5 * time.Second)
	a := r.cores["A"]
	assert.T(t, strings.Contains(strings.Join(a.Status().Trouble, " "), "a write fails if its node does: the level cannot be raised: /ctl/level4"), a.Status().Trouble)
	refusedAt := revOf(a.Store().Snapshot(), "/ctl/err")
	r.run(10 * time.Second)
	assert.T(t, refusedAt > 0 && refusedAt == revOf(a.Store().Snapshot(), "/ctl/err"))
	assert.T(t, backend.IsForbidden(r.upgrade("A")))
	assert.Equal(t, nil, r.write("A", store.Mutation{Op: store.Del, Path: blocker, Guard: store.Clobber}))
	r.reachesLevel4(time.Minute)
}

func TestPlainSingleNodeWritesNoLevel(t *testing.T) {
	r := newRig(t)
	r.tune = func(c *Config) { c.Version = version.Version }
	r.settle(1, 1)
	r.run(5 * time.Second)
	assert.Equal(t, "", r.file("A", store.LevelPath)+r.file("A", store.Level4Path))
	assert.Equal(t, nil, r.transact("A", "/a", "/b"))
	r.run(5 * time.Second)
	assert.Equal(t, "", r.file("A", store.Level4Path))
	r.reachesLevel4(0)
}
