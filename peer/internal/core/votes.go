package core

import (
	"cmp"

	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/recovery"
)

// KeepTail keeps the end of the log from the data that [Core.SurvivingData] has prepared.
func (c *Core) KeepTail(r *Recovery) { c.tail = r.tail }

// MissingAfter returns the mutations of that end which a journal lacks.
func (c *Core) MissingAfter(rev int64, logIndex uint64) [][]byte {
	return c.tail.missingAfter(rev, logIndex)
}

// missingAfter returns the mutations that a journal lacks.
func (t *logTail) missingAfter(rev int64, logIndex uint64) [][]byte {
	return t.after(cmp.Or(logIndex, t.indexOf(rev)))
}

// answerJournal sends a part of the mutations that a journal lacks.
func (c *Core) answerJournal(n *codec.Note) {
	missing := c.tail.missingAfter(n.Votes.Rev, n.Votes.LogIndex)
	answer := &codec.Votes{Cluster: c.cluster, Rev: n.Votes.Rev, Offset: min(n.Votes.Offset, len(missing)), Total: len(missing)}
	bytes := 0
	for _, m := range missing[answer.Offset:] {
		if bytes += len(m); len(answer.Mutations) == recovery.MaxVotesInPart || bytes > codec.MaxPartBytes && len(answer.Mutations) > 0 {
			break
		}
		answer.Mutations = append(answer.Mutations, m)
	}
	c.note(codec.Note{Kind: codec.VotesOf, To: n.From, Votes: answer})
}
