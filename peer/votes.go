package peer

import (
	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/peer/codec"
)

// votesOf is what another survivor has said so far.
type votesOf struct {
	messages []consensus.Message
	complete bool
}

// collectVotes asks the other survivors how they have voted, until all have answered or ended. If nothing can have been decided without
// this node, it does not wait for silent ones.
func (c *Core) collectVotes(asks bool) {
	r := &c.regroup
	for _, m := range c.members.Hosts() {
		k := r.contacts[m.Addr]
		if k != nil && c.now < k.awaitUntil {
			return // it may have escaped just now
		}
		if m.ID == c.config.ID || k == nil || k.id != m.ID || k.elsewhere {
			continue
		}
		v := r.adopted[m.ID]
		if v == nil {
			v = &votesOf{}
			r.adopted[m.ID] = v
		}
		if v.complete || r.complete && !k.answers(c.now) {
			continue
		}
		if asks {
			c.askForVotes(m.ID, v)
		}
		return // one after the other
	}
	r.done = true
}

func (c *Core) askForVotes(id string, v *votesOf) {
	c.note(codec.Note{Kind: codec.VotesOf, To: id, Votes: &codec.Votes{Cluster: c.cluster, Above: c.engine.LastApplied(), Offset: len(v.messages)}})
}

// onVotes handles a question of another survivor, or a part of its answer.
func (c *Core) onVotes(n *codec.Note) {
	r, v := &c.regroup, n.Votes
	if c.engine == nil || v == nil || v.Cluster != c.cluster {
		return
	}
	if v.Rev > 0 {
		c.answerJournal(n)
		return
	}
	if v.Messages == nil {
		for _, k := range r.contacts {
			if k.id == n.From {
				k.noteStopped(c.now)
			}
		}
		c.answerVotes(n)
		return
	}
	known := r.adopted[n.From]
	if known == nil || known.complete || v.Offset != len(known.messages) {
		return
	}
	if v.Total == 0 {
		known.complete = true
		return
	}
	part, err := codec.Decode(v.Messages, codec.Link{Cluster: v.Cluster, From: n.From, To: c.config.ID})
	if err != nil || len(part.Messages) == 0 {
		c.log.Error("a survivor has sent votes that cannot be read", "from", n.From, "err", err)
		return
	}
	known.messages = append(known.messages, part.Messages...)
	if known.complete = len(known.messages) >= v.Total; !known.complete {
		c.askForVotes(n.From, known)
	}
}

// answerVotes sends a part of the votes of this node, unless it is a voter and has a majority. The member that asks has stopped, because
// the cluster is lost. So this node stops, too, even if it does not know which voters have ended.
func (c *Core) answerVotes(n *codec.Note) {
	r := &c.regroup
	if !r.stopped && c.engine.Writable() && c.hasMajority() {
		return
	}
	if r.stopped || c.engine.Writable() {
		c.stop()
	}
	votes := r.votes
	if !r.stopped { // an observer
		votes, _ = c.engine.Votes(n.Votes.Above)
	}
	answer := &codec.Votes{Cluster: c.cluster, Above: n.Votes.Above, Offset: min(n.Votes.Offset, len(votes)), Total: len(votes)}
	encoder, err := codec.NewEncoder(codec.Link{Cluster: c.cluster, From: c.config.ID, To: n.From})
	if err != nil {
		return
	}
	part := partOfVotes(votes[answer.Offset:], n.From)
	if answer.Messages, _, err = encoder.Append(nil, part); err != nil {
		c.log.Error("a vote cannot be sent", "to", n.From, "err", err)
		return
	}
	if answer.Messages == nil {
		answer.Messages = []byte{}
	}
	c.note(codec.Note{Kind: codec.VotesOf, To: n.From, Votes: answer})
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
		if bytes += sizeOf(m.Batch); len(part) == maxVotesInPart || bytes > codec.MaxPartBytes && len(part) > 0 {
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
