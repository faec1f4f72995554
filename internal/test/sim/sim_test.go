package sim

import (
	"fmt"
	"hash/crc64"
	"iter"
	"maps"
	"os"
	"runtime/debug"
	"strconv"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/store"
)

// The tests simulate seeds from firstSeed on: someSeeds of them, or as many as the environment says, as make test-slow does.
const (
	firstSeed = 1
	someSeeds = 90
	seedsVar  = "SIM_SEEDS"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // takes less processor time, as in command simulate
	os.Exit(m.Run())
}

// A pastRun is what tests need of a run.
type pastRun struct {
	drill    string
	err      error
	happened map[string]int // by the formats of trace entries, and by the names that countChecked gives
}

// pastRuns lets the tests share their runs, because most of them take the first seeds of some kind.
var pastRuns = map[uint64]pastRun{}

func runOnce(seed uint64) pastRun {
	if _, hasRun := pastRuns[seed]; !hasRun {
		w := newWorld(seed, nil)
		r := pastRun{drill: w.plan.drill, err: w.simulate().Err, happened: w.traced}
		countChecked(w, r.happened)
		pastRuns[seed] = r
	}
	return pastRuns[seed]
}

// runAll checks that some seeds pass, and returns what has happened in them.
func runAll(t *testing.T, seeds []uint64) map[string]int {
	happened := map[string]int{}
	for _, seed := range seeds {
		r := runOnce(seed)
		if r.err != nil {
			t.Errorf("seed %d: %v", seed, r.err)
		}
		for what, n := range r.happened {
			happened[what] += n
		}
	}
	return happened
}

// seedsOf returns the first seeds of a drill.
func seedsOf(drill string, count int) (seeds []uint64) {
	for seed := uint64(firstSeed); len(seeds) < count; seed++ {
		if newWorld(seed, nil).plan.drill == drill {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}

func runDrill(t *testing.T, drill string, count int) map[string]int {
	need.Slow(t)
	return runAll(t, seedsOf(drill, count))
}

// A few seeds keep the simulation in every run of the tests.
func TestFirstSeeds(t *testing.T) {
	for seed := range uint64(20) {
		runAll(t, []uint64{firstSeed + seed})
	}
}

// All seeds pass. Together they have each kind of fault, and give each checker something to check.
func TestSeeds(t *testing.T) {
	need.Slow(t)
	count := uint64(someSeeds)
	if n, err := strconv.ParseUint(os.Getenv(seedsVar), 10, 64); err == nil {
		count = n
	}
	var seeds []uint64
	for k := range count {
		seeds = append(seeds, firstSeed+k)
	}
	seen := runAll(t, seeds)
	for _, what := range mustHappen {
		assert.T(t, seen[what] > 0, what)
	}
}

// mustHappen has the formats of trace entries, and the names that countChecked gives to what the checkers get.
var mustHappen = []string{
	"partition %v | %v", "one way cut %v → %v", "link cut %v %v", "%s paused", "%s slow by %v", "%s's clock jumps, rate %v",
	"%s crashes", "%s sees %s's link closed", "surge of %v", "%s starts at %s and attaches to %v", "%s links to %s at %s",
	"%s is asked to leave", "%s exits", "all are restarted, together: %v", "%v are started with another secret", "%s has another secret", "%s gets another release, the first one: %v", "operator at %s: %v", "%s starts at %s, of %v", "%s founds %+v", "%s joins %s", "%s ends: %v", "%s looks for a cluster again",
	"client %d has seen rev %d, and is not served by %v", "a majority is lost, and comes back: %v", "%v escapes: it is %s now", "%s hears only %s", "%s starts, and says it is at %s, where %s is",
	"writes", "guards that pass", "guards that fail", "reads behind a barrier", "unknown outcomes", "refused writes",
	"reads sent again", "deletes sent again", "guards from before an escape", "watchers from before an escape",
	"events seen by watchers", "watchers too late", "whole versions read", "damaged frames", "large values", "lost batches", "fills that met another", "lock held", "locker %d ends", "locker %d stops until %v",
	"the power fails", "%s goes on from rev %d of %s, in memory: %v",
}

// countChecked counts what the checkers of a run were given.
func countChecked(w *world, seen map[string]int) {
	for _, r := range w.check.records {
		switch {
		case r.copies < 2:
		case r.read:
			seen["reads sent again"]++
		default:
			seen["deletes sent again"]++
		}
		if !r.read && !r.unknown && r.op.guardFrom != "" && r.op.guardFrom != r.history.cluster {
			seen["guards from before an escape"]++
		}
		switch {
		case r.read:
			seen["reads behind a barrier"]++
		case r.unknown:
			seen["unknown outcomes"]++
		case !r.outcome.ok:
			seen["guards that fail"]++
		case r.op.guard != store.Clobber:
			seen["guards that pass"]++
		default:
			seen["writes"]++
		}
	}
	for _, v := range w.watchers {
		for _, s := range v.results {
			if s.fromIn != s.servedBy {
				seen["watchers from before an escape"]++
			}
			if s.event.Rev > 0 {
				seen["events seen by watchers"]++
			} else {
				seen["watchers too late"]++
			}
		}
	}
	for _, h := range w.check.histories {
		seen["whole versions read"] += len(h.trees)
	}
	counters := w.result().Counters
	seen["refused writes"] += len(w.check.refused)
	seen["damaged frames"] += w.frames.refused
	seen["large values"] += w.plan.large
	seen["lost batches"] += int(counters.Lost)
	seen["fills that met another"] += int(counters.Rejected)
}

// All voters have a window of one byte, so they ignore most batches, and must get them later. These clusters never caught
// up with their clients while a voter could suggest more than its share of the window.
func TestClusterRecoversWithAFullWindow(t *testing.T) {
	need.Slow(t)
	for _, seed := range []uint64{4834, 965, 3186, 3953, 4418, 5254} {
		w := newWorld(earlySeeds+seed, nil)
		assert.Equal(t, 1, w.plan.windowBytes, seed)
		w.plan.othersWindowBytes = 1
		assert.Equal(t, nil, w.simulate().Err, seed)
	}
}

// With the real ratio of window to writes, seven or nine voters filled each other's windows. Writes took a hundred times as
// long in a LAN, and timed out in a WAN.
func TestVotersShareTheWindow(t *testing.T) {
	need.Slow(t)
	for seed, kind := range map[uint64]string{163: "5 lan", 928: "7 lan", 45: "9 lan", 906000896: "9 lan", 2721: "7 wan", 460: "9 wan"} {
		w := newWorld(seed, nil)
		assert.Equal(t, kind+" full-window", fmt.Sprint(w.plan.voters, " ", w.plan.kind()))
		runAll(t, []uint64{seed})
	}
}

// runsPerDrill is how many seeds of each drill are simulated.
const runsPerDrill = 2

// Each drill stands for the bugs that it has found, or that made it necessary.
func TestDrills(t *testing.T) {
	need.Slow(t)
	names, runs := map[string]int{}, runsPerDrill
	for seed, left := uint64(firstSeed), len(drills)+len(foundingDrills); left > 0; seed++ {
		w := newWorld(seed, nil)
		drill := w.plan.drill
		if drill == "" || names[drill] == runs {
			continue
		}
		if names[drill]++; names[drill] == runs && (drills[drill] != nil || foundingDrills[drill] != nil) {
			left--
		}
		runAll(t, []uint64{seed})
	}
}

// In the last seed, several slots name no member at the same time.
func TestSameSeedSameRun(t *testing.T) {
	need.Slow(t)
	for _, seed := range []uint64{1, 2, 3, 4, 5, earlySeeds + 2270} {
		assert.Equal(t, fmt.Sprint(Hash(seed)), fmt.Sprint(Hash(seed)))
	}
}

// The hash notices what no counter of a run shows: here, that one message has another ballot.
func TestHashCoversMessages(t *testing.T) {
	sum := func(ballot uint64) uint64 {
		d := &digest{events: crc64.New(digestTable)}
		d.addFrame(0, &frame{route: &route{n: &node{}}, to: &node{}, message: consensus.Message{Ballot: ballot}})
		return d.events.Sum64()
	}
	assert.NotEqual(t, sum(1), sum(2))
}

func TestMostClustersBeginAtLevel3(t *testing.T) {
	const seeds = 1000
	count := 0
	for seed := range uint64(seeds) {
		if newWorld(seed, nil).plan.level3 {
			count++
		}
	}
	assert.T(t, seeds*85/100 < count && count < seeds*95/100, count)
}

// A single host without a journal records its level only when it needs to. The checker took that for a lower level.
func TestUnrecordedLevel3Counts(t *testing.T) {
	w := newWorld(5000142, nil)
	assert.Equal(t, nil, w.simulate().Err)
	assert.T(t, w.plan.level3 && !w.alive()[0].tree().HasLevel3())
}

func TestEveryDrillIsPlanned(t *testing.T) {
	const seeds = 20_000
	planned := map[string]bool{}
	for seed := range uint64(seeds) {
		planned[newWorld(seed, nil).plan.drill] = true
	}
	for _, names := range []iter.Seq[string]{maps.Keys(drills), maps.Keys(foundingDrills), maps.Keys(journaledDrills)} {
		for drill := range names {
			assert.T(t, planned[drill], drill)
		}
	}
}
