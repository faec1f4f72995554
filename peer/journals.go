package peer

import (
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/disks"
	"github.com/ha/doozerd/store"
)

// This file has the calls of the journals that follow a node.

const (
	// MaxJournals is how many journals a node remembers. A further one replaces the one that is furthest behind.
	MaxJournals = disks.MaxJournals

	// JournalPatience is how far a journal may be behind before the status says so.
	JournalPatience = disks.JournalPatience

	// JournalMemory is the time after which a node forgets a journal that stores nothing any more.
	JournalMemory = disks.JournalMemory
)

// NoteStored is called when everything up to rev is on a disk, in the journal with this name. It implements the interface JournalNode of
// package server.
func (n *Node) NoteStored(journal string, rev int64) {
	n.NoteJournal(&wire.JournalReport{Name: journal, Stored: rev})
}

// Tree returns the newest tree, and the id of the cluster to which it belongs. The id is "" while the node is no member of a cluster.
func (n *Node) Tree() (cluster string, tree *store.Snapshot) {
	done := make(chan struct{})
	n.withCore(func(c *Core) {
		if !c.isFenced() {
			cluster, tree = c.cluster, c.store.Snapshot()
		}
		close(done)
	}, func() { close(done) })
	<-done
	return cluster, tree
}

// LastCommitted returns the rev of a recent change that a quorum of the disks has, or 0. It is for the journal.
func (e *environment) LastCommitted() int64 { return e.lastCommitted.Load() }

// NoteJournal is NoteStored for a journal that reports more.
func (n *Node) NoteJournal(r *wire.JournalReport) {
	report, isReadOnly := reportOf(r), r.ReadOnly
	n.withCore(func(c *Core) {
		if isReadOnly {
			c.warnOfFormer(&report)
			c.disks.NoteReadOnlyJournal(report)
		} else {
			c.NoteJournal(report)
		}
	}, func() {})
}

// NoteOwnJournal is NoteJournal for the journal that this process keeps. It does not wait until the loop has taken the report.
func (n *Node) NoteOwnJournal(r *wire.JournalReport) {
	report, advice := reportOf(r), r.Advice
	n.passEvent(func(s stage) {
		n.journalAdvice = advice
		if s, ok := s.(*running); ok && s.core.Joined() {
			s.noteOwnJournal(report)
		}
	})
}

func (s *running) noteOwnJournal(r codec.JournalReport) {
	s.core.warnOfFormer(&r)
	s.core.disks.NoteOwnJournal(r)
	if r.Disk != "" {
		s.epochs.ownStored = r.Stored
	}
}

func reportOf(r *wire.JournalReport) codec.JournalReport {
	return codec.JournalReport{
		Name: r.Name, Stored: r.Stored, Problem: r.Problem, Ended: r.Ended, Former: r.Former, Host: r.Host, Hosts: r.Hosts, Cluster: r.Cluster, Took: r.Took,
		Disk: r.Disk,
	}
}

// NoteJournal takes the report of a journal that follows this node. The members that wait for disks get it at once.
func (c *Core) NoteJournal(r codec.JournalReport) {
	c.warnOfFormer(&r)
	c.disks.NoteJournal(r)
}

func (c *Core) warnOfFormer(r *codec.JournalReport) {
	if c.disks.NamesNewFormer(r) {
		c.log.Warn("a journal has data of another cluster, which this one lacks: if it is missing, run 'doozer restore' with that file", "journal", r.Name, "file", r.Former)
	}
}
