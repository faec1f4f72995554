package consensus

// coalescer merges messages that say the same about consecutive instances of one owner. So a Prepare for a hundred
// instances is answered by one Promise. Instances must be added in ascending order. A message never names an
// instance that was not added: after a gap, a change of voters or the size limit, a new message begins. Messages
// beyond MaxReplies or MaxReplySize are not sent, and the receiver will ask for the rest again.
type coalescer struct {
	engine    *Engine
	to        string // "" for all voters of the instances
	voters    *voterSet
	sentCount int     // messages sent
	sentSize  int     // size of their contents
	message   Message // not sent yet; Kind is 0 if there is none
	size      int     // size of its contents
}

// add adds the message m about inst.
func (c *coalescer) add(inst *instance, m Message) {
	if !c.canExtend(inst, &m) {
		c.flush()
		m.Owner, m.Range = inst.owner(), one(inst.number)
		c.message, c.voters, c.size = m, inst.voters, m.size()
		return
	}
	c.size += m.size()
	c.message.Range.Hi = inst.number + 1
	c.message.Votes = append(c.message.Votes, m.Votes...)
}

func (c *coalescer) canExtend(inst *instance, m *Message) bool {
	g := &c.message
	sameReply := g.Kind == m.Kind && g.Ballot == m.Ballot
	noBatches := g.Batch.Noop() && m.Batch.Noop()
	return sameReply && noBatches && !g.batch().isLarge() && !m.batch().isLarge() && c.isFollowedBy(inst, m)
}

// isFollowedBy reports whether inst is the next instance of the same owner, and the message has room for m.
func (c *coalescer) isFollowedBy(inst *instance, m *Message) bool {
	g := &c.message
	sameOwner := c.voters == inst.voters && g.Owner == inst.owner()
	return sameOwner && inst.number == g.Range.Hi-1+uint64(len(inst.voters.ids)) && c.size+m.size() <= MaxMessageSize
}

// size returns the size of the batch and the votes in m.
func (m *Message) size() int {
	n := m.Batch.size()
	for k := range m.Votes {
		n += m.Votes[k].Batch.size()
	}
	return n
}

// flush sends the current message.
func (c *coalescer) flush() {
	m := c.message
	c.message = Message{}
	overLimit := c.sentCount == MaxReplies || c.sentCount > 0 && c.sentSize+c.size > MaxReplySize
	if m.Kind == 0 || overLimit {
		return
	}
	c.sentCount++
	c.sentSize += c.size
	if c.to == "" {
		c.engine.broadcast(c.voters, m)
		return
	}
	m.To = c.to
	c.engine.send(m)
}
