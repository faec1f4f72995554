package session

import (
	"slices"
	"strings"

	"github.com/ha/doozerd/peer/codec"
)

// An answer is for the request of another member.
type answer struct {
	to string
	codec.Renewal
}

// Flush sends what has to be sent to other members. Call it at the end of each turn of the loop.
func (k *Keeper) Flush() {
	if len(k.sent) > 0 { // the caller may still have the last notes
		k.sent = nil
	}
	if len(k.requests) > 0 && k.now >= k.sendAt {
		k.sendRequests()
	}
	if len(k.answers) > 0 {
		k.sendAnswers()
	}
}

// Sent tells the keeper that nobody uses the notes of the last Flush any more, so that it can reuse their memory. The call is optional.
func (k *Keeper) Sent() { k.sent = emptied(k.sent) }

func (k *Keeper) sendRequests() {
	k.sendAt = k.now + sendInterval
	if id, _ := k.keeper(); id != "" {
		k.sent = append(k.sent, k.requests...)
		if id != k.config.ID {
			k.send(codec.Renew, id, k.lastSent(len(k.requests)))
		}
		if via := k.nextRelay(id); via != "" {
			k.send(codec.Renew, via, k.lastSent(len(k.requests)))
		}
	}
	k.requests = emptied(k.requests)
}

func (k *Keeper) sendAnswers() {
	slices.SortStableFunc(k.answers, func(a, b answer) int { return strings.Compare(a.to, b.to) })
	first := 0 // of the answers to one member
	for n, a := range k.answers {
		k.sent = append(k.sent, a.Renewal)
		if next := n + 1; next == len(k.answers) || k.answers[next].to != a.to {
			k.send(codec.Renewed, a.to, k.lastSent(next-first))
			first = next
		}
	}
	k.answers = emptied(k.answers)
}

func (k *Keeper) lastSent(count int) []codec.Renewal { return k.sent[len(k.sent)-count:] }

func (k *Keeper) send(kind codec.NoteKind, to string, renewals []codec.Renewal) {
	for part := range slices.Chunk(renewals, codec.MaxRenewals) {
		k.config.Send(codec.Note{Kind: kind, To: to, Renewals: part})
	}
}

// emptied returns s without its elements, to be reused. It drops a slice that only a burst has needed.
func emptied[T any](s []T) []T {
	if cap(s) > maxSpareRenewals {
		return nil
	}
	clear(s)
	return s[:0]
}
