package epoch

import (
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
)

// withDisk returns a seeker with a disk of the cluster ABC, and with the hosts of some letters in -a.
func withDisk(id, disk, list string) *host {
	h := seeker(id, 5, "ABC")
	h.Disk, h.Moved, h.Hosts = disk, id != disk, ctl.Quorum{Current: listOf(list)}.Hosts().Current
	return h
}

func TestOwnListDecidesWhetherADiskHasMoved(t *testing.T) {
	for list, want := range map[string]string{"ABC": "", "ABCX": "", "ACY": "", "ACX": "A"} {
		a, x := withDisk("A", "A", list), withDisk("X", "B", "ACX")
		assert.Equal(t, want, run(a, x), list)
		if want == "" {
			_, moves := a.BlockedMoves()
			assert.Equal(t, []any{int64(0), map[string]string{"B": "X:1"}}, []any{a.Stored, moves}, list)
		}
	}
}

func TestExchangedDisksBeginAnEpoch(t *testing.T) {
	a := withDisk("A", "B", "ABC")
	assert.Equal(t, "A", run(a, withDisk("B", "A", "ABC")))
	assert.Equal(t, map[string]string{"A": "B:1", "B": "A:1"}, a.moves)
}

func TestCopyWithANewIdentityIsNotFollowed(t *testing.T) {
	a, y := withDisk("A", "A", "ABC"), withDisk("Y", "C", "AXY")
	assert.Equal(t, "", run(a, withDisk("X", "new", "AXY"), y))
	assert.Equal(t, int64(0), a.Stored)
}

// The disk of C was copied to X, which has taken its place. A still has the old -a when C starts again.
func TestOutdatedListDoesNotMoveADiskBack(t *testing.T) {
	a, c := withDisk("A", "A", "ABC"), withDisk("C", "C", "ABC")
	q := ctl.ParseQuorum(a.Data.Quorum).Moved(map[string]string{"C": "X:1"})
	q.Started = strings.Join(a.Hosts, " ")
	a.Data.Quorum, a.Data.Rev = q.String(), 6
	assert.Equal(t, "", run(a, c))
}

func TestEpochOfUnexpectedHostsIsIgnored(t *testing.T) {
	for _, c := range []struct {
		what, disks, list string // the disks of the epoch on A, X and Y; and the -a of A
		want              StepKind
	}{
		{"copies", "ABC", "ABC", Wait},
		{"moved disks", "ABC", "AXY", Join},
		{"new hosts", "AXY", "ABC", Join},
		{"another cluster", "-XY", "ABC", Wait},
	} {
		a, x := withDisk("A", "A", c.list), running(inEpoch(withDisk("X", c.disks[1:2], "AXY"), "NEXT", 1, 5))
		q := ctl.ParseQuorum(x.Data.Quorum)
		q.Current = nil
		for k, d := range listOf("AXY") {
			if c.disks[k] != '-' {
				q.Current = append(q.Current, ctl.Disk{ID: c.disks[k : k+1], Addr: d.Addr})
			}
		}
		x.Data.Quorum = q.String()
		run(a, x)
		assert.Equal(t, c.want, a.did, c.what)
	}
}

func TestCloneWithItsOwnListDialsNoOriginal(t *testing.T) {
	for list, dials := range map[string]bool{"XYZ": false, "": false, "XBC": true, "YZ": true} {
		x := withDisk("X", "A", list)
		run(x)
		assert.Equal(t, dials, len(x.Addrs()) > 0, list)
	}
	empty := withDisk("Z", "", "XYZ")
	empty.Data.Cluster, empty.Data.Rev, empty.Data.Quorum, empty.Role = "", 0, "", Assembler
	run(withDisk("X", "A", "XYZ"), empty)
	assert.Equal(t, []any{Seeker, 0}, []any{empty.Role, len(empty.Addrs())})
}
