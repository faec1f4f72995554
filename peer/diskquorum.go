package peer

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/membership"
	"github.com/ha/doozerd/store"
)

// A quorum of the voters does not prove that a durable cluster is the current one. The voters can shrink to one host,
// while a quorum of the disks starts the next epoch elsewhere. So each answer that does not wait for the disks waits for a
// confirmation: after the request has arrived, a quorum of the disk hosts says that it has promised no later epoch. The
// next epoch needs such a promise from a quorum, so it had not begun. A confirmation needs no fsync.
//
// A disk without a mark has forgotten its promises, so it is no part of a quorum. It only counts if every host of the list
// confirms. Then no later epoch runs on any of them.

// linksWithConfirm is the version of links that says that a process answers Confirm.
const linksWithConfirm = 4

// errUnconfirmed is ErrOutcomeUnknown for a change that this node has applied, perhaps in a former epoch.
var errUnconfirmed error = timeoutError(wire.DetailUnknown + "no quorum of the disk hosts answered in time, the write may have happened")

// A diskQuorum is the state of the confirmations. All requests of one turn share a round.
type diskQuorum struct {
	own *ownMark // nil until the mark has been read

	round   uint64                // the last one that was sent
	sentAt  time.Duration         // when
	isDue   bool                  // a request needs the next round
	answers map[string]hostAnswer // the newest, by host
	waits   []roundWait

	confirmed   uint64        // a round that was confirmed
	confirmedAt time.Duration // when; or when no confirmation was needed
}

// A hostAnswer is a confirmation, and when it has arrived.
type hostAnswer struct {
	codec.Confirmation
	at time.Duration
}

// An ownMark is what the disk of this host has promised.
type ownMark struct {
	least    int64
	isMarked bool
	id       string
}

// A roundWait is an answer that waits until its round, or a later one, is confirmed.
type roundWait struct {
	proposal
	event store.Event
	until time.Duration
}

// NoteDiskMark says which is the lowest rev that the disk of this host takes, and whether the disk has a mark of this
// host. The node confirms nothing before the first call.
func (c *Core) NoteDiskMark(least int64, isMarked bool) {
	c.quorum.own = &ownMark{least: least, isMarked: isMarked}
}

// needsDiskQuorum reports whether answers wait for a confirmation. Without a list of disks, no write was durable yet.
func (c *Core) needsDiskQuorum() bool {
	if c.commits.record.Commits() {
		return true
	}
	if !c.config.Durable || !c.Joined() {
		return false
	}
	lists, _ := c.diskLists()
	return lists.Exists()
}

// lacksDiskQuorum reports whether this voter has got no confirmation for confirmSilence.
func (c *Core) lacksDiskQuorum() bool {
	return c.needsDiskQuorum() && c.now-c.quorum.confirmedAt >= confirmSilence
}

// hasPromisedLaterEpoch reports whether the disk of this host takes no data of this cluster any more.
func (c *Core) hasPromisedLaterEpoch() bool {
	own := c.quorum.own
	return own != nil && own.least/store.LeapSize > c.store.Snapshot().Rev()/store.LeapSize
}

// nextRound returns a round that begins after this call.
func (q *diskQuorum) nextRound() uint64 {
	q.isDue = true
	return q.round + 1
}

// answerConfirmed answers p as soon as a round is confirmed that began after p had arrived.
func (c *Core) answerConfirmed(p proposal, e store.Event) {
	if p.round == 0 {
		p.round = c.quorum.nextRound()
	}
	if c.isConfirmed(p.round) {
		c.out.answered.add(p.answer(e, nil))
		return
	}
	c.quorum.waits = append(c.quorum.waits, roundWait{p, e, c.now + c.config.WriteTimeout})
}

// sendRound asks the members on the disk hosts for a confirmation, if a request needs one. It reports whether it did.
func (c *Core) sendRound() bool {
	q := &c.quorum
	if !q.isDue {
		return false
	}
	q.round, q.sentAt, q.isDue = q.round+1, c.now, false
	for _, m := range c.members.Hosts() {
		switch version := c.level.supported[m.ID]; {
		case m.ID == c.config.ID || !c.isDiskHost(m.Addr):
		case version >= linksWithConfirm:
			c.note(codec.Note{Kind: codec.Confirm, To: m.ID, Confirmation: codec.Confirmation{Round: q.round}})
		case version > 0: // an earlier release cannot confirm, and a rolling upgrade must not stop the locks
			c.noteConfirmation(m.Addr, codec.Confirmation{Round: q.round, Marked: true, HasJournal: c.mayHaveJournal(m.Addr)})
		}
	}
	if own, ok := c.confirmation(q.round); ok {
		c.noteConfirmation(c.config.Addr, own)
	}
	return true
}

// confirmation returns the answer of this host to a round, or false if it must not confirm.
func (c *Core) confirmation(round uint64) (codec.Confirmation, bool) {
	if c.quorum.own == nil || c.hasPromisedLaterEpoch() || !c.Joined() || c.isFenced() {
		return codec.Confirmation{}, false
	}
	own := ctl.Disk{ID: c.quorum.own.id, Addr: c.config.Addr}
	return codec.Confirmation{
		Round: round, Marked: c.quorum.own.isMarked, Durable: c.config.Durable, HasJournal: c.config.Journal != "",
		Host: own.Addr, Disk: own.ID, Stored: c.commits.storedAt(own), Committed: c.commits.rev,
	}, true
}

// mayHaveJournal is for a host of an earlier release, which does not say that.
func (c *Core) mayHaveJournal(host string) bool {
	return c.now < shareInterval || c.journals.ofHost(c.cluster, host) != nil
}

func (c *Core) answersLately(host string) bool {
	a, known := c.quorum.answers[host]
	return known && c.now-a.at < confirmSilence
}

// roundOf returns the last round that the host of a listed disk has confirmed. Another disk there does not count.
func (c *Core) roundOf(d ctl.Disk) uint64 {
	if a := c.quorum.answers[c.commits.addrOf(d)]; a.Disk == d.ID {
		return a.Round
	}
	return 0
}

func (c *Core) confirmsLately(d ctl.Disk) bool {
	return c.roundOf(d) > 0 && c.answersLately(c.commits.addrOf(d))
}

// isConfirmedLately reports whether a quorum of the listed disks is in this epoch.
func (c *Core) isConfirmedLately() bool { return c.commits.record.HasQuorum(c.confirmsLately) }

func (c *Core) onConfirm(n *codec.Note) {
	if own, ok := c.confirmation(n.Confirmation.Round); ok {
		c.note(codec.Note{Kind: codec.Confirmed, To: n.From, Confirmation: own})
	}
}

func (c *Core) onConfirmed(n *codec.Note) {
	if !c.takesPart() {
		return
	}
	c.takeReport(&n.Confirmation)
	if round := n.Confirmation.Round; round > 0 && round <= c.quorum.round {
		c.noteConfirmation(cmp.Or(n.Confirmation.Host, c.regroup.AddrOf(n.From)), n.Confirmation)
	}
}

// noteConfirmation records the answer of a host, and answers the requests that have waited for it.
func (c *Core) noteConfirmation(host string, answer codec.Confirmation) {
	q := &c.quorum
	if !c.isDiskHost(host) || answer.Round <= q.answers[host].Round {
		return
	}
	if q.answers == nil {
		q.answers = map[string]hostAnswer{}
	}
	q.answers[host] = hostAnswer{answer, c.now}
	if answer.Round > q.confirmed && c.isConfirmed(answer.Round) {
		q.confirmed, q.confirmedAt = answer.Round, c.now
	}
	for _, w := range q.takeWaits(func(w roundWait) bool { return c.isConfirmed(w.round) }) {
		c.out.answered.add(w.answer(w.event, nil))
	}
}

// isDiskHost reports whether a host is listed, or may be soon.
func (c *Core) isDiskHost(host string) bool {
	lists, _ := c.diskLists()
	if _, reports := c.commits.reports[host]; reports || !lists.Exists() && slices.Contains(c.config.Hosts, host) {
		return true
	}
	return slices.Contains(lists.Current, host) || slices.Contains(lists.Next, host)
}

// isConfirmed reports whether a quorum of marked disks, or every disk host, has confirmed a round or a later one.
func (c *Core) isConfirmed(round uint64) bool {
	if record := &c.commits.record; record.Commits() {
		return record.HasQuorum(func(d ctl.Disk) bool { return c.roundOf(d) >= round })
	}
	lists, _ := c.diskLists()
	answers := c.quorum.answers
	isMissing := func(host string) bool { return answers[host].Round < round }
	if lists.HasMajority(func(host string) bool { return !isMissing(host) && answers[host].Marked }) {
		return true
	}
	return !slices.ContainsFunc(lists.Current, isMissing) && !slices.ContainsFunc(lists.Next, isMissing)
}

// takeWaits removes some waits and returns them. The caller answers them afterwards, because an answer may add a wait.
func (q *diskQuorum) takeWaits(isOver func(roundWait) bool) (over []roundWait) {
	q.waits = slices.DeleteFunc(q.waits, func(w roundWait) bool {
		if !isOver(w) {
			return false
		}
		over = append(over, w)
		return true
	})
	return over
}

// failWaits answers some waits with an error.
func (c *Core) failWaits(isOver func(roundWait) bool) {
	for _, w := range c.quorum.takeWaits(isOver) {
		err := errUnconfirmed
		if w.mutation == nil || w.event.Err != nil {
			err = ErrNoMajority
		}
		c.out.answered.add(w.answer(store.Event{}, err))
	}
}

// tickDiskQuorum repeats lost rounds. A voter also sends one from time to time, to notice that the quorum is gone.
func (c *Core) tickDiskQuorum() {
	q := &c.quorum
	isVoter := c.Writable() && c.needsDiskQuorum()
	if !isVoter {
		q.confirmedAt = c.now
	}
	if len(q.waits) > 0 && c.now >= q.waits[0].until {
		c.failWaits(func(w roundWait) bool { return c.now >= w.until })
	}
	isLost := c.now-q.sentAt >= c.config.FillDelay && (len(q.waits) > 0 || c.missesReports())
	polls := isVoter || c.commits.record.Commits() || c.needsFirstList()
	if isLost || polls && c.now-q.sentAt >= confirmInterval {
		q.nextRound()
	}
}

// addMissingDisks reports the disk hosts that do not confirm. Their disks count toward the size of the quorum even if
// other hosts have taken their slots.
func (c *Core) addMissingDisks(s *membership.Status) {
	lists, _ := c.diskLists()
	missing := slices.DeleteFunc(lists.All(), func(host string) bool {
		answer, ok := c.quorum.answers[host]
		return ok && c.now-answer.at < confirmSilence
	})
	if len(missing) == 0 {
		return
	}
	text := "the list of disks has hosts that do not answer: " + membership.Printable(strings.Join(missing, ", "))
	s.Trouble = append(s.Trouble, text)
	s.Problems = append(s.Problems, membership.Problem{Text: text, Steps: []membership.Step{
		{Text: "start doozerd there. If a host was replaced, restart the others with the new -a list, one after the other"},
	}})
}

// addDiskQuorum reports in the status that disk hosts are missing, or that there is no confirmation.
func (c *Core) addDiskQuorum(s *membership.Status) {
	if !c.lacksDiskQuorum() {
		if c.needsDiskQuorum() && c.Writable() { // only voters ask
			c.addMissingDisks(s)
		}
		return
	}
	const text = "writes, locks and linearizable reads fail, because no quorum of the disk hosts is in this cluster"
	lists, _ := c.diskLists()
	s.Add(membership.Problem{Text: text, Urgent: true, For: c.now - c.quorum.confirmedAt, Steps: []membership.Step{
		{Text: "start doozerd on these hosts, with their disks, or repair the network: " + membership.Printable(strings.Join(lists.All(), ", "))},
	}})
}
