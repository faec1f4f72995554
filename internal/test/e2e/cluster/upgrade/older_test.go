//go:build allreleases

package upgrade

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// make upgrades runs the tests whose names begin with TestOlder. make test-slow has run all others.

// second is the earlier of the two commits that report the version 1.2.0.
var second = named("1.2.0-early")

// older has the releases after 1.3.0, without the last one.
var older = releases[slices.Index(releases, level3)+1 : len(releases)-1]

func init() { needed = releases }

func TestOlderSecondReleaseAndBack(t *testing.T) { upgradeAndBack(t, second.Binaries) }

func TestOlderReleasesAndBack(t *testing.T) {
	t.Parallel()
	for _, r := range older {
		t.Run(r.name, func(t *testing.T) {
			checkVersion(t, r)
			upgradeAndBack(t, r.Binaries)
		})
	}
}

func TestOlderReleasesOnFiveDurableHosts(t *testing.T) {
	t.Parallel()
	for _, r := range older {
		t.Run(r.name, func(t *testing.T) { upgradeFiveAndBack(t, r.Binaries) })
	}
}

// The second release knows no times of files, and passes those of other members on. So no two hosts ever show different times. Once the last
// host has this release, all of them know each new one.
func TestOlderReleasePassesTimesOfFilesOn(t *testing.T) {
	c, err := cluster.New(present, cluster.Options{Hosts: hosts})
	assert.Equal(t, nil, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.Logs())
		}
		c.Close()
	})
	sh(t, c, fmt.Sprintf(`PATH="%s:$PATH" start 1 2 3; voting 1 2 3; ask 1 set /old -1 <<<x`, filepath.Dir(second.Doozerd)))
	for n := 1; n <= hosts; n++ {
		sh(t, c, fmt.Sprintf("move %d %s", n, filepath.Dir(present.Doozerd))+untilNext(t, c.Addr(n))+fmt.Sprintf("ask %d set /during/%[1]d -1 <<<x", n))
		assert.Equal(t, 1, len(timesOf(t, c, n, fmt.Sprint("/during/", n))))
	}
	sh(t, c, "ask 2 set /after -1 <<<x; for n in 1 2 3; do ask $n nop; done")
	for path, most := range map[string]int{"/old": 0, "/during/1": 1, "/during/2": 1, "/during/3": 1, "/after": 1} {
		times := timesOf(t, c, 0, path)
		assert.T(t, len(times) <= most, path, times)
		if path == "/after" {
			assert.Equal(t, hosts, slices.Max(slices.Collect(maps.Values(times))))
		}
	}
	assert.Equal(t, nil, c.Complaints())
}

// timesOf returns how many hosts show each time for a file. Without a host, it asks all.
func timesOf(t *testing.T, c *cluster.Cluster, host int, path string) map[time.Time]int {
	t.Helper()
	times := map[time.Time]int{}
	for n := 1; n <= hosts; n++ {
		if host != 0 && n != host {
			continue
		}
		cl, err := c.Dial(patient(t), n)
		assert.Equal(t, nil, err)
		file, err := cl.File(patient(t), path, client.Now)
		cl.Close()
		assert.Equal(t, nil, err)
		assert.T(t, file.Rev > 0, path, n)
		if !file.Time.IsZero() {
			times[file.Time]++
		}
	}
	return times
}
