package daemon

import (
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/sys/localfile"
	"github.com/ha/doozerd/peer"
)

// A journalGuard keeps a process from the journal of another cluster that appears at its path, and from the files beside
// that journal. The running cluster may have been created only because a volume was missing, and only a person knows which
// data is wanted. An empty directory, or an older journal of the running cluster, may be written: the memory can have the
// only copy of the newest writes.
//
// A mount can hang, so the methods may block, and hold no lock meanwhile.
type journalGuard struct {
	file string // "" if the process keeps no journal
	node atomic.Pointer[peer.Node]

	hasLooked atomic.Bool
	known     sync.Map                    // has the ids of the clusters whose journals may be written
	allowed   atomic.Pointer[fs.FileInfo] // the file that has last passed the check
}

func (o *Config) newJournalGuard() *journalGuard {
	if !o.keepsJournal() {
		return new(journalGuard)
	}
	return &journalGuard{file: o.Recover}
}

// noteStart allows the journal with which the operator has started the process. Only the first call counts.
func (g *journalGuard) noteStart() {
	hadLooked := g.hasLooked.Swap(true)
	if !hadLooked {
		g.allowPresent()
	}
}

// checkLoad is called before the node loads the journal. A node without data may load any journal, because the rules of
// recovery then decide about it.
func (g *journalGuard) checkLoad() error {
	node := g.node.Load()
	if node != nil && node.Applied().Snapshot().Rev() > 0 {
		return g.check()
	}
	g.allowPresent()
	return nil
}

// checkRecording is called before the recorder writes data of a cluster. The id stays known, because a later epoch may
// pass over this one.
func (g *journalGuard) checkRecording(cluster string) error {
	g.known.Store(cluster, true)
	return g.check()
}

// check returns [journal.ErrOtherCluster] or nil. The callers have their own rules for a missing or unreadable file.
func (g *journalGuard) check() error {
	info, err := os.Stat(g.file)
	allowed := g.allowed.Load()
	if err != nil || allowed != nil && os.SameFile(*allowed, info) {
		return nil
	}
	cluster := clusterOfJournal(g.file)
	if cluster == "" {
		return nil
	}
	_, isKnown := g.known.Load(cluster)
	if !isKnown && !g.nodeContinues(cluster) {
		return journal.ErrOtherCluster
	}
	g.allowed.Store(&info)
	return nil
}

// guardPatience is how long a node that stops waits for the header of its journal.
const guardPatience = time.Second

// seesOtherCluster reports whether check fails. The result is false if the mount hangs.
func (g *journalGuard) seesOtherCluster() bool {
	result := make(chan error, 1)
	go func() { result <- g.check() }()
	select {
	case err := <-result:
		return err != nil
	case <-time.After(guardPatience):
		return false
	}
}

func (g *journalGuard) allowPresent() { g.known.Store(clusterOfJournal(g.file), true) }

// nodeContinues reports whether a cluster is that of the node, or an ancestor.
func (g *journalGuard) nodeContinues(cluster string) bool {
	node := g.node.Load()
	if node == nil {
		return false
	}
	origin, _, _ := node.Applied().Snapshot().Get(ctl.OriginPath)
	return cluster == node.Cluster() || cluster == node.EpochCluster() || ctl.ParseOrigin(origin).Has(cluster)
}

// clusterOfJournal returns the id in the header of a journal, or "" if the header cannot be read.
func clusterOfJournal(name string) string {
	info, err := os.Stat(name)
	if err != nil || !info.Mode().IsRegular() { // reading a pipe would block
		return ""
	}
	file, err := localfile.Open(name)
	if err != nil {
		return ""
	}
	defer file.Close()
	r, err := journal.NewReader(file)
	if err != nil {
		return ""
	}
	return r.Header().Cluster
}
