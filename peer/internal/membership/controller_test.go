package membership

import (
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// What the controller has recorded of a process is dropped when the process is no voter any more. So processes
// that come and go do not use up the room for others.
func TestFormerVotersAreForgotten(t *testing.T) {
	engine, err := consensus.New(consensus.Config{ID: "A", Rand: rand.New(rand.NewPCG(1, 1))}, consensus.Founding("A", "B", "C"))
	assert.Equal(t, nil, err)
	c := New(Config{ID: "A", Logger: slog.New(slog.NewTextHandler(io.Discard, nil))}, store.New(10))
	c.Begin(engine)
	for k := range 2 * MaxMembers {
		c.Lost(fmt.Sprintf("X%d", k))
	}
	c.Lost("B")
	c.silence.reports["X"], c.silence.reports["C"] = silenceReport{}, silenceReport{}
	c.forgetFormer(&view{voters: engine.Voters()})
	assert.T(t, c.isGone("B"))
	assert.Equal(t, 1, len(c.linkClosedAt))
	assert.Equal(t, 1, len(c.silence.reports))
}

// Programs that are older than HasEnded and OthersStay set neither.
func TestControllerOfEarlierProgram(t *testing.T) {
	engine, err := consensus.New(consensus.Config{ID: "A", Rand: rand.New(rand.NewPCG(1, 1))}, consensus.Founding("A", "B", "C"))
	assert.Equal(t, nil, err)
	voters := []codec.Voter{{ID: "A", Addr: "a:1"}, {ID: "B", Addr: "b:1"}, {ID: "C", Addr: "c:1"}}
	c := New(Config{ID: "A", Logger: slog.New(slog.DiscardHandler)}, store.New(10))
	c.Found(&codec.Founding{Cluster: "X", Voters: voters, Slots: 3})
	c.Begin(engine)
	c.Leave()
	for now := time.Duration(0); now < 3*time.Second; now += 100 * time.Millisecond {
		engine.Tick(now)
	}
	c.Tick(lastCopyKept-1, lastCopyKept-1)
	assert.T(t, !c.LeaveOverdue())
	assert.T(t, len(c.Status("X").Problems) > 0)
	c.Tick(lastCopyKept, lastCopyKept)
	assert.T(t, c.LeaveOverdue())
}

// A host was first met as a member of the former epoch. It counted as exited, so each epoch ended when it became a voter.
func TestVoterFromTheFormerEpochHasNotExited(t *testing.T) {
	engine, err := consensus.New(consensus.Config{ID: "A", Rand: rand.New(rand.NewPCG(1, 1))}, consensus.Founding("A", "B"))
	assert.Equal(t, nil, err)
	tree := store.New(10)
	tree.Apply(store.Mutation{Op: store.Set, Path: nodePath("B", addrFile), Body: []byte("b:1")}.Append(nil))
	c := New(Config{ID: "A", Addr: "a:1", FillDelay: time.Second, Logger: slog.New(slog.DiscardHandler)}, tree)
	c.Begin(engine)
	c.Met("b:1", "FORMER")
	assert.T(t, !c.HasLostQuorumByExit())
	c.Lost("B")
	assert.T(t, c.HasLostQuorumByExit())
}

// A file in the wrong place would end all sessions, and nobody could open another one.
func TestClientsCannotBlockSessions(t *testing.T) {
	empty := store.New(10).Snapshot()
	for _, path := range []string{"/ctl/session", "/ctl/keeper/a", "/ctl/suspended/a/b"} {
		assert.NotEqual(t, nil, CheckClientWrite(empty, store.Mutation{Op: store.Set, Path: path}), path)
		assert.Equal(t, nil, CheckClientWrite(empty, store.Mutation{Op: store.Del, Path: path}), path) // an earlier release may have written it
	}
	for _, path := range []string{"/ctl/keeper", "/ctl/sessions", "/session"} {
		assert.Equal(t, nil, CheckClientWrite(empty, store.Mutation{Op: store.Set, Path: path}), path)
	}
}

func TestClientsCannotBlockLeasesOrCompaction(t *testing.T) {
	empty := store.New(10).Snapshot()
	for _, path := range []string{"/ctl/lease", "/ctl/compacted/a", "/ctl/compacted/a/b"} {
		assert.NotEqual(t, nil, CheckClientWrite(empty, store.Mutation{Op: store.Set, Path: path}), path)
		assert.Equal(t, nil, CheckClientWrite(empty, store.Mutation{Op: store.Del, Path: path}), path)
	}
	for _, path := range []string{"/ctl/leases", "/ctl/compacted2/a", "/lease"} {
		assert.Equal(t, nil, CheckClientWrite(empty, store.Mutation{Op: store.Set, Path: path}), path)
	}
}

func TestMajoritySendsWhileMessagesArrive(t *testing.T) {
	engine, err := consensus.New(consensus.Config{ID: "A", Rand: rand.New(rand.NewPCG(1, 1))}, consensus.Founding("A", "B", "C"))
	assert.Equal(t, nil, err)
	c := New(Config{ID: "A", FillDelay: 100 * time.Millisecond, Logger: slog.New(slog.DiscardHandler)}, store.New(10))
	c.Begin(engine)
	c.Heard("OBSERVER")
	assert.T(t, !c.MajoritySends(), "no other voter sends")
	c.Heard("B")
	assert.T(t, c.MajoritySends())
	c.now += time.Second
	assert.T(t, !c.MajoritySends(), "B is silent")
	c.Heard("C")
	c.forgetFormer(&view{voters: engine.Voters()})
	assert.T(t, c.MajoritySends())
	assert.Equal(t, 1, len(c.messageAt))
	c.Lost("C")
	assert.T(t, !c.MajoritySends(), "C has exited")
}
