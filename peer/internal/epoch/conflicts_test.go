package epoch

import (
	"fmt"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
)

// inEpoch gives h the data of an epoch that has begun after a rev of the first one.
func inEpoch(h *host, cluster string, number, after int64) *host {
	h.Data.Cluster, h.Data.Rev, h.Data.Origin = cluster, First(number)+9, fmt.Sprintln("FIRST", after)
	return h
}

// onCopy returns a host that was started on a copy of a disk, with a list of its own.
func onCopy(id, disk string, rev int64) *host {
	h := seeker(id, rev, "ABC")
	h.Disk, h.Moved, h.Hosts = disk, true, []string{"X:1", "Y:1", "Z:1"}
	return h
}

func running(h *host) *host {
	h.Role, h.Open, h.Works = Member, true, true
	return h
}

func conflictsOf(h *host) (conflicts []Conflict) {
	for _, r := range h.Rivals() {
		conflicts = append(conflicts, r.Conflict)
	}
	return conflicts
}

func TestEpochWithoutACommittedChangeIsAFork(t *testing.T) {
	for committed, want := range map[int64]StepKind{5: Join, 6: Wait} { // the first host has only an unfinished write
		a, b := seeker("A", 7, "ABC"), running(inEpoch(seeker("B", 0, "ABC"), "NEXT", 1, 5))
		a.Data.Committed = committed
		run(a, b)
		assert.Equal(t, want, a.did)
		if want == Wait {
			assert.Equal(t, [][]Conflict{{Fork}, {Fork}}, [][]Conflict{conflictsOf(a), conflictsOf(b)})
		}
	}
}

func TestCopiesDoNotTakeOverAfterAPowerCut(t *testing.T) {
	a, b := seeker("A", 5, "ABC"), seeker("B", 5, "ABC")
	x, y := running(inEpoch(onCopy("X", "A", 0), "DRILL", 3, 5)), running(inEpoch(onCopy("Y", "B", 0), "DRILL", 3, 5))
	assert.Equal(t, "A", run(a, b, x, y))
	assert.Equal(t, []any{"FIRST", "FIRST", "DRILL", "DRILL"}, []any{a.Data.Cluster, b.Data.Cluster, x.Data.Cluster, y.Data.Cluster})
}

func TestCopiesBeginNoEpochWhileTheOriginalsAnswer(t *testing.T) {
	a, b, x, y := member("A", 5), member("B", 5), onCopy("X", "A", 5), onCopy("Y", "B", 5)
	a.Open, b.Open = false, false // so that nobody simply joins
	assert.Equal(t, "", run(a, b, x, y))
	assert.Equal(t, "X", run(x, y)) // they might have been moved
}

// forced gives h the data of a cluster that was started from a backup.
func forced(h *host) *host {
	h.Data.Quorum = ctl.Quorum{Mode: ctl.QuorumOn, Identity: "FORCED", Since: First(9), Current: listOf(h.Disk)}.String()
	return running(inEpoch(h, "FORCED", 9, 5))
}

func TestForcedSuccessorReplacesOnlyLostDisks(t *testing.T) {
	for _, c := range []struct {
		name   string
		others func() []*host
		want   string
	}{
		{"a quorum is intact", func() []*host { return []*host{seeker("B", 5, "ABC")} }, "FIRST"},
		{"a quorum may be intact", func() []*host { return nil }, "FIRST"},
		{"a quorum is lost", func() []*host {
			empty := seeker("B", 0, "")
			empty.Disk, empty.Data.Cluster = "", ""
			return []*host{empty}
		}, "FORCED"},
	} {
		a, successor := seeker("A", 5, "ABC"), seeker("C", 0, "")
		a.Hosts, successor.Disk = strings.Fields("A:1 B:1 C:1"), "N"
		run(append(c.others(), a, forced(successor))...)
		assert.Equal(t, c.want, a.Data.Cluster, c.name)
	}
}

func TestHealedNetworkNeedsNoNewEpoch(t *testing.T) {
	a, b := member("A", 5), member("B", 5)
	a.Works, b.Works = false, false
	for range 3 * Patience / RepeatEvery { // each is alone
		a.do(a.Tick(a.now+RepeatEvery, a.Local))
		b.do(b.Tick(b.now+RepeatEvery, b.Local))
	}
	for range Patience / 2 / RepeatEvery { // they hear each other before their cluster works again
		for _, pair := range [][2]*host{{a, b}, {b, a}} {
			h, other := pair[0], pair[1]
			h.do(h.Tick(h.now+RepeatEvery, h.Local))
			if state, _, _ := h.Output(); state != nil {
				other.Take(other.now, h.self.ID, h.self.Addr, state)
			}
		}
	}
	a.Works, b.Works = true, true
	assert.Equal(t, "", run(a, b))
}

// The host forgot the salvaged one every two seconds, and then took the former record for the newest data.
func TestEmptyHostStaysInTheAssemblyAfterASalvage(t *testing.T) {
	salvaged, empty, former := inEpoch(seeker("A", 0, ""), "SALVAGED", 256, 5), seeker("B", 0, ""), seeker("C", 5, "ABC")
	salvaged.Role, salvaged.Disk = Assembler, ""
	empty.Role, empty.Disk, empty.Data.Cluster = Assembler, "", ""
	run(salvaged, empty, former)
	assert.Equal(t, Assembler, former.Role)
	empty.did = Wait
	run(salvaged, empty, former)
	assert.Equal(t, []any{Assembler, Wait}, []any{empty.Role, empty.did})
}

// C has begun an epoch from a wrong journal, which is the longest one.
func TestHostsThatAgreeBeginAnEpochWithoutTheOneThatDiffers(t *testing.T) {
	a, b, c := seeker("A", 5, "ABC"), seeker("B", 5, "ABC"), member("C", First(1))
	c.Works = false
	wrong := &Host{ID: "C", EpochState: codec.EpochState{EpochData: c.Data}}
	a.NoteMismatch(wrong)
	assert.Equal(t, "", run(a, c))
	assert.Equal(t, []any{Seeker, 0}, []any{a.Role, len(a.Outvoters())})

	b.NoteMismatch(wrong)
	assert.Equal(t, "A", run(a, b, c))
	assert.Equal(t, []any{Join, Join, a.Data.Rev}, []any{b.did, c.did, c.Data.Rev})
}

func TestOnlyAQuorumOfTheDisksOutvotesAHost(t *testing.T) {
	a, b, c := seeker("A", 5, "ABC"), member("B", 5), member("C", 5)
	for k, other := range []*host{b, c} {
		a.NoteMismatch(&Host{ID: other.self.ID})
		run(append([]*host{a}, []*host{b, c}[:k+1]...)...)
		assert.Equal(t, []any{Seeker, 2 * k}, []any{a.Role, len(a.Outvoters())})
	}
	c.Disk = "new"
	run(a, b, c)
	assert.Equal(t, 0, len(a.Outvoters()))
}
