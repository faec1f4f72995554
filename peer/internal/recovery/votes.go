package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/peer/codec"
)

// votesOf is what another survivor has sent so far.
type votesOf struct {
	messages []consensus.Message
	complete bool
}

// Adopted returns the votes of each other survivor, in the order of their ids.
func (m *Machine) Adopted() (votes [][]consensus.Message) {
	for _, id := range slices.Sorted(maps.Keys(m.adopted)) {
		votes = append(votes, m.adopted[id].messages)
	}
	return votes
}

// Complete reports whether this node abstains, and nothing can have been decided without it.
func (m *Machine) Complete() bool { return m.complete }

// collectVotes asks the other survivors how they have voted, one after the other, until all have answered or exited. A
// complete node does not wait for unreachable ones.
func (m *Machine) collectVotes(asks bool) {
	now := m.view.Now()
	for _, h := range m.view.Members().Hosts() {
		k := m.contacts[h.Addr]
		if k != nil && now < k.awaitUntil {
			return // it may have escaped just now
		}
		if h.ID == m.config.ID || !k.is(h.ID) {
			continue
		}
		v := cmp.Or(m.adopted[h.ID], &votesOf{})
		m.adopted[h.ID] = v
		if v.complete || m.complete && !k.answers(now) {
			continue
		}
		if asks {
			m.askForVotes(h.ID, v)
		}
		return
	}
	m.phase = Done
}

func (m *Machine) askForVotes(id string, v *votesOf) {
	question := &codec.Votes{Cluster: m.view.Cluster(), Above: m.view.Engine().LastApplied(), Offset: len(v.messages)}
	m.send(codec.Note{Kind: codec.VotesOf, To: id, Votes: question})
}

// TakeVotes handles a question of another survivor of this cluster, or a part of its answer. The node must have an
// engine.
func (m *Machine) TakeVotes(from string, v *codec.Votes) []Action {
	if m.view.DisksDecide() {
		return nil
	}
	if v.Messages == nil {
		m.answerVotes(from, v)
	} else {
		m.adopt(from, v)
	}
	return m.takeActions()
}

var errNoVotes = errors.New("there are none in the part")

func (m *Machine) adopt(from string, v *codec.Votes) {
	known := m.adopted[from]
	if known == nil || known.complete || v.Offset != len(known.messages) {
		return
	}
	if v.Total == 0 {
		known.complete = true
		return
	}
	part, err := codec.Decode(v.Messages, codec.Link{Cluster: v.Cluster, From: from, To: m.config.ID})
	if err != nil || len(part.Messages) == 0 {
		m.do(Action{Kind: LogError, Err: fmt.Errorf("the votes from %s cannot be read: %w", from, cmp.Or(err, errNoVotes))})
		return
	}
	known.messages = append(known.messages, part.Messages...)
	if known.complete = len(known.messages) >= v.Total; !known.complete {
		m.askForVotes(from, known)
	}
}

// answerVotes sends a part of the votes of this node, unless it is a voter with a quorum. The member that asks is
// abstaining, because the cluster is lost. So a voter abstains, too, even if it does not know which voters have exited.
func (m *Machine) answerVotes(to string, question *codec.Votes) {
	for _, k := range m.contacts {
		if k.id == to {
			k.noteAbstaining(m.view.Now())
		}
	}
	if !m.phase.Abstains() && m.view.Engine().Writable() {
		if m.hasQuorum() {
			return
		}
		m.abstain()
	}
	votes, cluster := m.reportFor(to, question.Above), m.view.Cluster()
	answer := &codec.Votes{Cluster: cluster, Above: question.Above, Offset: min(question.Offset, len(votes)), Total: len(votes)}
	encoder, err := codec.NewEncoder(codec.Link{Cluster: cluster, From: m.config.ID, To: to})
	if err != nil {
		return
	}
	if answer.Messages, _, err = encoder.Append(nil, partOfVotes(votes[answer.Offset:], to)); err != nil {
		m.do(Action{Kind: LogError, Err: fmt.Errorf("a vote cannot be sent to %s: %w", to, err)})
		return
	}
	if answer.Messages == nil {
		answer.Messages = []byte{}
	}
	m.send(codec.Note{Kind: codec.VotesOf, To: to, Votes: answer})
}

// reportFor returns the votes that one survivor gets. All parts must be of the same list, but an observer keeps
// learning decisions, so the first question fixes the list. Listing a whole window for each repeated question would
// also keep a slow observer from ever catching up with the questions.
func (m *Machine) reportFor(id string, above uint64) []consensus.Message {
	if votes, isFixed := m.reports[id]; isFixed {
		return votes
	}
	if m.phase.Abstains() {
		return m.votes
	}
	if m.reports == nil || len(m.reports) >= maxReports {
		m.reports = map[string][]consensus.Message{}
	}
	m.reports[id], _ = m.view.Engine().Votes(above)
	return m.reports[id]
}

// partOfVotes returns the first messages, as many as fit into a note.
func partOfVotes(votes []consensus.Message, to string) (part []consensus.Message) {
	bytes := 0
	for _, m := range votes {
		for _, b := range m.Batches {
			bytes += sizeOf(b)
		}
		for _, v := range m.Votes {
			bytes += sizeOf(v.Batch)
		}
		if bytes += sizeOf(m.Batch); len(part) == MaxVotesInPart || bytes > codec.MaxPartBytes && len(part) > 0 {
			break
		}
		m.To = to
		part = append(part, m)
	}
	return part
}

func sizeOf(b consensus.Batch) (n int) {
	for _, m := range b.Mutations {
		n += len(m)
	}
	return n
}
