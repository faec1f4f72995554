package peer

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/core"
	"github.com/ha/doozerd/peer/internal/membership"
	"github.com/ha/doozerd/store"
)

// journalTime is the time of the journals in these tests.
var journalTime = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// recoveryOf returns what a process reads from a journal with these files, at rev 500 of the cluster FORMER.
func recoveryOf(now time.Time, files ...store.Event) (*Recovery, error) {
	slices.SortFunc(files, func(a, b store.Event) int { return store.ComparePaths(a.Path, b.Path) })
	return core.NewRecovery(codec.Journal{Cluster: "FORMER", Rev: 500, Time: journalTime.UnixMilli()}, DefaultCluster, now, func(yield func(store.Event, error) bool) {
		for _, e := range files {
			if !yield(e, nil) {
				return
			}
		}
	})
}

func file(path, body string) store.Event { return store.Event{Rev: 7, Path: path, Body: []byte(body)} }

// recovered returns a cluster of three that goes on with these files.
func recovered(t *testing.T, files ...store.Event) *rig {
	t.Helper()
	r := newRig(t)
	recovery, err := recoveryOf(journalTime, files...)
	assert.Equal(t, nil, err)
	f := codec.Founding{Cluster: "CLUSTER", Slots: 3, Source: "B", Journal: &recovery.Journal}
	for k, id := range []string{"A", "B", "C"} {
		f.Voters = append(f.Voters, codec.Voter{ID: id, Addr: fmt.Sprintf("10.0.0.%d:1", k+1)})
	}
	for _, v := range f.Voters {
		c, err := recoverCore(r.config(v.ID, v.Addr), f, recovery, "")
		r.add(v.ID, v.Addr, c, err)
	}
	r.until("founded", 5*time.Second, func() bool { return len(r.voters()) == 3 })
	return r
}

// More files than one part of a snapshot has.
func TestRecoverManyFiles(t *testing.T) {
	var files []store.Event
	for k := range 2*codec.MaxPartFiles + 5 {
		files = append(files, file(fmt.Sprintf("/data/%05d", k), fmt.Sprint(k)))
	}
	r := recovered(t, files...)
	for id, c := range r.cores {
		count := 0
		for e := range c.Store().Snapshot().All(store.MustParseGlob("/data/*")) {
			assert.Equal(t, string(files[count].Body), string(e.Body), id)
			assert.Equal(t, int64(store.JumpSize), e.Rev, id)
			count++
		}
		assert.Equal(t, len(files), count, id)
	}
}

// What describes the former members means nothing any more. Locks must stay until their owners have lost them.
func TestRecoverLeavesOutFormerMembers(t *testing.T) {
	lock := file("/lock", "")
	lock.Session = "S"
	r := recovered(t, lock, file("/ctl/session/S", "ttl 10s"), file("/ctl/name", DefaultCluster), file("/ctl/cal/0", "OLD"), file("/ctl/cal/7", "OLD"),
		file("/ctl/node/OLD/addr", "10.0.0.9:1"), file("/ctl/ns/local/OLD", "10.0.0.9:1"), file("/ctl/ns/other/X", "10.0.1.1:1"), file("/ctl/boot/other", "X"),
		file("/ctl/keeper", "OLD"), file("/ctl/signout", "5 A"), file("/ctl/origin", "OLDER 20\n"), file("/ctl/err", "rev mismatch"))
	tree := r.cores["A"].Store().Snapshot()
	for e := range tree.Files(0) {
		assert.T(t, !strings.Contains(e.Path+string(e.Body), "OLD") || e.Path == ctl.OriginPath, e.Path, string(e.Body))
	}
	for path, want := range map[string]string{
		"/ctl/origin": "FORMER 500\nOLDER 20\n", "/ctl/ns/other/X": "10.0.1.1:1", "/ctl/boot/other": "X", "/ctl/signout": "5 A", "/ctl/suspended": "by a recovery",
	} {
		body, _, _ := tree.Get(path)
		assert.Equal(t, want, string(body), path)
	}
	assert.Equal(t, "S", tree.SessionOf("/lock"))
}

func TestJournalOfAnotherNameIsRefused(t *testing.T) {
	_, err := recoveryOf(journalTime, file("/ctl/name", "other"))
	assert.T(t, errors.Is(err, ErrOtherName), err)
}

// The member that tells a founder of the new cluster may have no data itself.
func TestFirstSnapshotComesFromTheSource(t *testing.T) {
	r := newRig(t)
	f := codec.Founding{Cluster: "CLUSTER", Voters: []codec.Voter{{ID: "A", Addr: "10.0.0.1:1"}, {ID: "B", Addr: "10.0.0.2:1"}}, Slots: 2, Source: "A", Journal: &codec.Journal{}}
	b, err := recoverCore(r.config("B", "10.0.0.2:1"), f, nil, "X")
	assert.Equal(t, nil, err)
	for k, from := range []string{"A", "X"} {
		b.Tick(time.Duration(k + 1))
		notes := b.Ready().Notes
		assert.Equal(t, 1, len(notes))
		assert.Equal(t, from, notes[0].To)
		b.Fetcher().LoseSeed(from)
	}
}

func TestClientsCannotBreakRecovery(t *testing.T) {
	tree := founded(t, 1, 1).cores["A"].Store().Snapshot()
	for _, m := range []store.Mutation{
		setting(ctl.DisksPath, "oops"), setting(ctl.DisksPath+"/x", ""), {Op: store.Del, Path: ctl.DisksPath},
		setting(ctl.OriginPath, "X 5\n"), setting(ctl.OriginPath+"/x", ""), {Op: store.Del, Path: ctl.OriginPath},
	} {
		assert.T(t, membership.CheckClientWrite(tree, m) != nil, m.Path)
	}
	for _, m := range []store.Mutation{setting("/ctl/name", "other"), setting("/ctl/originals", "")} {
		assert.Equal(t, nil, membership.CheckClientWrite(tree, m))
	}
}

func TestRecoveryAfterClientOverwroteTheName(t *testing.T) {
	s := store.New(1)
	s.Apply(setting("/ctl/name", "mine").Append(nil))
	s.Apply(setting("/ctl/ns/local/A", "a:1").Append(nil))
	j := codec.Journal{Cluster: "K", Rev: s.Snapshot().Rev()}
	_, err := core.NewRecovery(j, "local", time.Now(), core.EachFile(s.Snapshot()))
	assert.Equal(t, nil, err)
	_, err = core.NewRecovery(j, "other", time.Now(), core.EachFile(s.Snapshot()))
	assert.T(t, errors.Is(err, ErrOtherName), err)
}

// Journals of earlier releases may have anything in these files.
func TestRecoveryIgnoresWhatClientsWroteIntoItsFiles(t *testing.T) {
	for _, c := range []struct {
		file   store.Event
		origin string
	}{
		{file(ctl.DisksPath, "oops"), ""},
		{file(ctl.DisksPath, strings.Repeat("a:1 ", 20_000)), ""},
		{file(ctl.DisksPath+"/x", ""), ""},
		{file(ctl.OriginPath, strings.Repeat("x", 70_000)+" 5\nOLDER 20\n"), "OLDER 20\n"},
		{file(ctl.OriginPath+"/x", ""), ""},
	} {
		r, err := recoveryOf(journalTime, c.file)
		assert.Equal(t, nil, err, c.file.Path)
		assert.Equal(t, []string{"", c.origin}, []string{r.Journal.Disks, r.Journal.Origin}, c.file.Path)
	}
}
