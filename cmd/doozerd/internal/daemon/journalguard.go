package daemon

import (
	"errors"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/cmd/internal/recorder"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/segments"
	"github.com/ha/doozerd/internal/sys/localfile"
	"github.com/ha/doozerd/peer"
)

// A journalGuard keeps a process from the journal of another cluster that appears at its path, and from the files beside
// that journal. The running cluster may have been created only because a volume was missing, and only a person knows which
// data is wanted. An empty directory, or an older journal of the running cluster, may be written: the memory can have the
// only copy of the newest writes.
//
// The guard also keeps the process from a journal that another node uses. Each check renews the claim, so the claim
// follows the path to a volume that was late or hung at the start.
//
// A mount can hang, so the methods may block.
type journalGuard struct {
	file  string // "" if the process keeps no journal
	claim *recorder.Claim
	node  atomic.Pointer[peer.Node]

	hasLooked atomic.Bool
	known     sync.Map                    // has the ids of the clusters whose journals may be written
	allowed   atomic.Pointer[fs.FileInfo] // the file that has last passed the check
}

func (o *Config) newJournalGuard() *journalGuard {
	g := &journalGuard{claim: recorder.NewClaim(o.Recover, o.keepsJournal())}
	if o.keepsJournal() {
		g.file = o.Recover
	}
	return g
}

// noteStart allows the journal with which the operator has started the process. Only the first call counts.
func (g *journalGuard) noteStart() {
	hadLooked := g.hasLooked.Swap(true)
	if !hadLooked {
		_ = g.allowPresent() // checkLoad tries again
	}
}

// checkReading is called before the node reads the mark. The mark of another cluster may be read, but gets no claim
// beside it.
func (g *journalGuard) checkReading() error {
	g.noteStart()
	if errors.Is(g.checkCluster(), journal.ErrOtherCluster) {
		return nil
	}
	return g.claim.Take()
}

// checkLoad is called before the node loads the journal. A node without data may load any journal, because the rules of
// recovery then decide about it.
func (g *journalGuard) checkLoad() error {
	node := g.node.Load()
	if node != nil && node.Applied().Snapshot().Rev() > 0 {
		return g.check()
	}
	if err := g.claim.Take(); err != nil {
		return err
	}
	return g.allowPresent()
}

// checkRecording is called before the recorder writes data of a cluster. The id stays known, because a later epoch may
// pass over this one.
func (g *journalGuard) checkRecording(cluster string) error {
	g.known.Store(cluster, true)
	return g.check()
}

// check returns nil if the process may change the journal and the files beside it.
func (g *journalGuard) check() error {
	if err := g.checkCluster(); err != nil {
		return err
	}
	return g.claim.Take()
}

// checkCluster returns [journal.ErrOtherCluster], an error of the system, or nil. The callers have their own rules for a
// missing or damaged file.
func (g *journalGuard) checkCluster() error {
	info, err := localfile.Stat(g.file)
	allowed := g.allowed.Load()
	if info == nil || allowed != nil && os.SameFile(*allowed, info) {
		return err
	}
	cluster, err := segments.ClusterOf(g.file)
	if cluster == "" {
		return err
	}
	_, isKnown := g.known.Load(cluster)
	if !isKnown && !g.nodeContinues(cluster) {
		return journal.ErrOtherCluster
	}
	g.allowed.Store(&info)
	return nil
}

// guardPatience is how long a node waits for a disk without which it can start or stop.
const guardPatience = time.Second

// seesOtherCluster reports whether the journal is another cluster's. The result is false if the mount hangs.
func (g *journalGuard) seesOtherCluster() bool {
	result := make(chan error, 1)
	go func() { result <- g.checkCluster() }()
	select {
	case err := <-result:
		return errors.Is(err, journal.ErrOtherCluster)
	case <-time.After(guardPatience):
		return false
	}
}

func (g *journalGuard) allowPresent() error {
	cluster, err := segments.ClusterOf(g.file)
	g.known.Store(cluster, true)
	return err
}

// nodeContinues reports whether a cluster is that of the node, or an ancestor.
func (g *journalGuard) nodeContinues(cluster string) bool {
	node := g.node.Load()
	if node == nil {
		return false
	}
	origin, _, _ := node.Applied().Snapshot().Get(ctl.OriginPath)
	return cluster == node.Cluster() || cluster == node.EpochCluster() || ctl.ParseOrigin(origin).Has(cluster)
}
