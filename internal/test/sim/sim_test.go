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
	"github.com/ha/doozerd/store"
)

// The tests simulate seeds from firstSeed on: someSeeds of them, or as many as the environment says, as make test does.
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
	return runAll(t, seedsOf(drill, count))
}

// onceFailed are seeds that have found a bug. They count from earlySeeds, which keeps their plans.
//   - Regrouping: a member left its cluster for good, because a first voter did not know yet that the cluster was founded.
//   - Joining: a member sent a snapshot from before the first files of the cluster, which names no members.
//   - Leaving: a member that was asked to leave found that its cluster was lost, and looked for the next one. Twice.
//   - Fetching: a process waited 10 s for the data of a member that had left the cluster, then for one that had none itself.
//   - Regrouping: an observer reported a majority of the new voters, while those from before the change had none.
//   - Rolling restart: a process that had just joined took the cluster for lost.
//   - Regrouping: a member that was cut off while all voters changed left the cluster, although the new voters had dialled it.
//   - Regrouping: an observer on a host of the list did not take part, because it was started with other addresses only.
//   - Regrouping: members had different lists, because a host had lost its slot.
//   - Regrouping: the votes of a survivor counted as newer than a journal that had what it had missed.
//   - Regrouping: a host that was needed to found the next cluster was started with addresses of others only, and took no part.
//   - Founding: all hosts of the list were started again, and did not hear of an observer that had the data, because it was not registered yet.
//   - Regrouping: members of a cluster, and of the one that had gone on from it, waited for each other with different lists.
//   - Regrouping: an observer gave up its data for the next cluster, whose founders ended before it got theirs.
//   - Founding: the only founder that was left had the data, but no majority, and those who wanted to join it did not answer.
//   - Joining: a member of a lost cluster did not ask the next one, which had dialled it before, and was not in its list.
//   - Regrouping: a host that had found its data in another cluster founded a second one alone, and did not join that one.
//   - Regrouping: an observer that was not in the list had the only copy, and looked for a cluster while the hosts of the list created one.
//   - Founding: some processes kept the list of a process that had ended, and later ones had their own list.
//   - Founding: the last member of the newest cluster, and one that had missed it, dialled a process, which joined the wrong one.
//   - Founding: the hosts of the list went on from their journals, before a member that was not in the list could say that it had more.
//   - Regrouping: members with different lists created a cluster each. Twice: in one case, some hosts of the lost cluster were not dialled.
//   - Founding: all hosts of the list were away for so long that the members had forgotten them.
//   - Founding: a process took over the lists of two survivors in turn.
//   - Founding: a process did not meet a member again, whose host had come into its list.
//   - Leaving: a voter emptied the slots of others whose links had just been closed.
//   - Regrouping: a member became a voter and lost its registration before the others looked again, and never counted as ended.
//   - Regrouping: the last member of a cluster joined an earlier one, which it had refused before.
//   - Regrouping: a member waited for the votes of a process that had been in the next cluster since, and had forgotten them.
//   - Regrouping: a voter that had left its lost cluster joined it again through an observer, without its votes.
//   - Founding: a member left its lost cluster while others were joining it, and they did not hear that it had the newest data.
//   - Regrouping: no slot named the last voters, so no host was to create the next cluster.
//   - Leaving: a node found an earlier process at the address of a voter, and took the voter for ended, although that still sent messages.
//   - Founding: a process hung after it had said that it has all data. The others did not wait for it, and began without data.
//   - Joining: two voters that were cut off together did not find the present ones.
//   - Founding: a promise counted of a host that was out of reach since, and had the newest journal.
//   - Founding: the source of a founding had ended, and those who had accepted it kept to a list that the others did not have.
//   - Founding: survivors with the same data and different lists each waited for the others to found the next cluster.
//   - Regrouping: a cluster went on from fetched data with lower revs than another one that had ended, because the time of the last change was lost.
//   - Joining: a process that looked for a member did not answer others that waited for it.
//   - Founding: a process took over a list with newer data, and then waited for the hosts of an older one.
//   - Founding: a survivor counted newer data for its own list, although its process had another list.
//   - Joining: a host joined a lost cluster before it had read its own journal, which was newer.
//   - Founding: the source of a cluster ended, and a founder gave up the list before another one had said that it had the data, too.
//   - Founding: the hosts of the list had newer journals than the last voter, and did not wait for its votes.
//   - Escape: a node escaped after it had begun to leave its lost cluster, and was of no use to anybody.
//   - Escape: a member escaped while others were about to create the next cluster.
//   - Escape: no member might escape while others waited for hosts that were gone for good.
//   - Regrouping: a member created a cluster alone before it had heard that another one had gone on with its data.
//   - Founding: a host that had accepted a cluster whose other voters had ended began without the data of a member outside the list.
//   - Catching up: a voter had asked another one, which died. It asked the next one only after a fill delay, or after two if that one lacked the instance, too.
//   - Leaving: a node had asked for the slot of a voter. That one answered again, and the node asked for the slot of another one, too.
//   - Regrouping: voters had evicted each other, and the last one had ended. Only its host was to found the next cluster, and did not know that.
//   - Regrouping: in the same run, no slot named a member. Each survivor took itself for the only voter, and founded a cluster alone.
//   - Escape: an observer escaped after it had given its votes to a member that was about to create the next cluster.
//   - Leaving: the only voter and its observer handed the slot back and forth until both were killed.
//   - Regrouping: a host of the list joined a lost cluster whose last voter was not registered any more, and never found that this one had ended.
//   - Founding: a host with the newest journal answered without its list while it tried to join a lost cluster, and the others did not wait for it.
//   - Founding: survivors had accepted a founding when they heard of a better list. They neither finished the one nor took over the other.
//   - Regrouping: two observers that were not registered had forgotten each other's address, and each waited for an answer of the other.
//   - Founding: the voters that a survivor knew went on without the newest journal, which another host had. Twice.
//   - Regrouping: a survivor outside the list waited for an answer of a host whose journal was newer, and got none.
//   - Checker: a process that had said that it may end went on, joined the next cluster directly, and took a slot there.
//   - Regrouping: frames of the lost cluster had waited for the loop, and reached the engine of the next one.
//   - Founding: a process took over another list, forgot the address of a host of its first one, and waited for its journal.
//   - Escape: the survivor had accepted a batch in an instance that the owner had lost, and in the next one. It applied the batch twice.
//   - Simulation: a drill chose a process to pause while none lived.
//   - Evicting: a voter that nobody heard proposed an eviction, because the last answers of the others had come at different times.
//   - Founding: a founder had met the successors of two others before the decision, and waited for their predecessors.
//   - Regrouping: a voter was registered and deleted within one turn, so nobody knew its address.
var onceFailed = []uint64{1023430, 1013843, 1004571, 53030, 62569, 401321, 69914, 100461, 100845, 213090, 320313, 352945, 354285, 7200008366, 30033, 501358, 2930000024, 2950000197, 4000000596, 4000000943, 5502, 4000006720, 1422, 1520, 206, 950001728, 2391, 4551, 42028, 1763, 7100025887, 7200006106, 40006260, 50021980, 60006361, 60013918, 60014564, 80040418, 80071358, 90036501, 700015227, 710008730, 723028973, 723036695, 730034411, 730040131, 750029208, 800002437, 800002538, 810005328, 820049000, 820052437, 830011496, 840003291, 840004776, 880000627, 880051106, 890006123, 890011785, 900043695, 900052537, 900066579, 757725687, 513461656, 130524590, 130552807, 130556078, 25247, 329772575, 362867873, 847653560, 135361089, 135401750, 135433471, 135440353, 375144276, 375167999, 375170944, 375173763, 612303671, 612321618, 612322352, 712384904, 912289223, 1412283739, 1412292772, 1412294875, harshSeeds + 938188615, harshSeeds + 938219584, harshSeeds + 513614687}

// All seeds pass. Together they have each kind of fault, and give each checker something to check.
func TestSeeds(t *testing.T) {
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

// With -short, only every shortStride-th of these seeds is simulated.
const shortStride = 8

func TestSeedsThatOnceFailed(t *testing.T) {
	for k, seed := range onceFailed {
		if testing.Short() && k%shortStride != 0 {
			continue
		}
		if r := Run(earlySeeds+seed, nil); r.Err != nil {
			t.Errorf("seed %d: %v", r.Seed, r.Err)
		}
	}
}

// All voters have a window of one byte, so they ignore most batches, and must get them later. These clusters never caught
// up with their clients while a voter could suggest more than its share of the window.
func TestClusterRecoversWithAFullWindow(t *testing.T) {
	for _, seed := range []uint64{4834, 965, 3186, 3953, 4418, 5254} {
		w := newWorld(earlySeeds+seed, nil)
		assert.Equal(t, 1, w.plan.windowBytes, seed)
		w.plan.othersWindowBytes = 1
		assert.Equal(t, nil, w.simulate().Err, seed)
		if testing.Short() {
			break
		}
	}
}

// With the real ratio of window to writes, seven or nine voters filled each other's windows. Writes took a hundred times as
// long in a LAN, and timed out in a WAN.
func TestVotersShareTheWindow(t *testing.T) {
	for seed, kind := range map[uint64]string{163: "5 lan", 928: "7 lan", 45: "9 lan", 906000896: "9 lan", 2721: "7 wan", 460: "9 wan"} {
		w := newWorld(seed, nil)
		assert.Equal(t, kind+" full-window", fmt.Sprint(w.plan.voters, " ", w.plan.kind()))
		if !testing.Short() || kind == "7 lan" {
			runAll(t, []uint64{seed})
		}
	}
}

// runsPerDrill is how many seeds of each drill are simulated.
const runsPerDrill = 2

// Each drill stands for the bugs that it has found, or that made it necessary.
func TestDrills(t *testing.T) {
	names, runs := map[string]int{}, runsPerDrill
	if testing.Short() {
		runs = 1
	}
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

func BenchmarkSeeds(b *testing.B) {
	for k := range b.N {
		if r := Run(uint64(k)+1, nil); r.Err != nil {
			b.Fatalf("seed %d: %v", k+1, r.Err)
		}
	}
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
