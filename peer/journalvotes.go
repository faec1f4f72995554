package peer

import (
	"time"

	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/core"
	"github.com/ha/doozerd/peer/internal/recovery"
)

// The last members of a lost cluster may have missed writes that a journal has, and their votes may have acknowledged writes that no journal
// has. So the process with the newest journal adds what these votes decide after it. The log index in the journal says where that begins. In a
// journal of an earlier release, which has none, it follows from the rev: see logTail.

// missingVotes are the mutations that are to be added to the journal of this host.
type missingVotes struct {
	from      string // id of the process that has them
	mutations [][]byte
	complete  bool
	askAt     time.Duration
	added     <-chan JournalResult // nil until they are complete
}

// awaits reports whether the next part comes from this process, at this offset. v may be nil.
func (v *missingVotes) awaits(from string, offset int) bool {
	if v == nil || v.complete {
		return false
	}
	return from == v.from && offset == len(v.mutations)
}

// addVotes adds to the journal of this host what the votes decide after it, if the assembly wants to go on from there.
func (s *assembling) addVotes() {
	from := s.assembly.VotesFrom()
	if from == "" {
		s.votes = nil
		return
	}
	if s.votes == nil || s.votes.from != from {
		s.votes = &missingVotes{from: from}
	}
	v, r := s.votes, s.recovery
	switch {
	case v.added != nil:
		s.takeAdded()
	case from == s.config.ID:
		v.mutations, v.complete = s.former.MissingAfter(r.Journal.Rev, r.Journal.LogIndex), true
	case !v.complete && s.now >= v.askAt:
		s.askForVotes()
	}
	if v.complete && v.added == nil {
		now, data := s.config.Time(), *r // the loop may discard r meanwhile
		v.added = s.prepare(func() (*Recovery, error) { return core.WithVotes(&data, v.mutations, now) })
	}
}

func (s *assembling) askForVotes() {
	v, j := s.votes, &s.recovery.Journal
	v.askAt = s.now + recovery.PollEvery
	s.router.note(codec.Note{Kind: codec.VotesOf, From: s.config.ID, To: v.from, Votes: &codec.Votes{Cluster: j.Cluster, Rev: j.Rev, LogIndex: j.LogIndex, Offset: len(v.mutations)}})
}

// takeVotes handles a part of the answer.
func (s *assembling) takeVotes(n *codec.Note) {
	v, part := s.votes, n.Votes
	if !v.awaits(n.From, part.Offset) || part.Rev != s.recovery.Journal.Rev {
		return
	}
	v.mutations = append(v.mutations, part.Mutations...)
	if v.complete = len(v.mutations) >= part.Total; !v.complete {
		s.askForVotes()
	}
}

// takeAdded shows the journal with the votes as soon as it is ready.
func (s *assembling) takeAdded() {
	select {
	case done := <-s.votes.added:
		if done.Err != nil {
			s.log.Error("the last writes of the lost cluster cannot be added to the journal of this host", "cause", done.Err)
			s.recovery.Journal.Known = s.recovery.Journal.Rev
			done = JournalResult{Recovery: s.recovery}
		} else {
			done.Recovery.Disk, s.recovery.Disk = s.recovery.Disk, nil
		}
		s.takeJournal(done)
	default:
	}
}
