package store

import (
	"cmp"
	"fmt"
	"strings"
)

// This file decides which copies of a write are void: see doc/dev/tickets.md.

// A Ticket identifies one copy of a client's write, together with [Author.Client]. The zero Ticket is none.
type Ticket struct {
	Seq   int32 // positive, and new for each copy; 0 if nobody will ask for the outcome
	Since int64 // a rev that the client had seen before it sent the copy; 0 if no fence applies
}

// NoTicket is the [Event.Seq] of a change that has no receipt.
const NoTicket = -1

// FenceDir has the fences. A fence is the file of one user, and a change of that file voids the user's copies that are
// under way.
const FenceDir = ctlDir + "/fence/"

// AdminName is the user of the administrator's secret. Anonymous clients share its fence.
const AdminName = "admin"

// FenceOf returns the name of the fence on which the copies of a user depend. The user may be "".
func FenceOf(user string) string { return cmp.Or(user, AdminName) }

// FileName returns a name for a file in /ctl. It writes each byte that such a name cannot have, and each dot, as a dot
// and two digits.
func FileName(name string) string {
	var b strings.Builder
	for _, c := range []byte(name) {
		isLetter := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
		isDigit := '0' <= c && c <= '9'
		if isLetter || isDigit || c == '-' {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, ".%02X", c)
		}
	}
	return b.String()
}

// FenceRev returns the rev at which a fence has last moved. Each copy with a lower Since is void from then on.
//
// A jump or a skip moves all fences. So a recovery that loses the change of a fence revives no copy.
func (s *Snapshot) FenceRev(fence string) int64 {
	return max(s.fenceFileRev(fence), lastJumpUpTo(s.rev))
}

func lastJumpUpTo(rev int64) int64 { return rev / JumpSize * JumpSize }

func (s *Snapshot) fenceFileRev(fence string) int64 {
	dir := s.find(FenceDir[:len(FenceDir)-1])
	if dir == nil || !dir.isDir() {
		return Missing
	}
	if file := dir.sub.get(FileName(fence)); file != nil && !file.isDir() {
		return file.rev
	}
	return Missing
}

// MoveFence returns the encoded mutation that moves a fence. It is void itself if the fence has moved after the rev
// since, so members that move a fence at the same time make only one change.
func MoveFence(fence string, since int64) []byte {
	by := Envelope{Author: Author{User: fence}, Ticket: Ticket{Since: since}}
	return Mutation{Op: Set, Path: FenceDir + FileName(fence), Guard: Clobber}.Append(by.Append(nil))
}

// A fenceCheck finds the void ones among mutations that follow a tree, and move no fence before the last one.
type fenceCheck struct {
	tree *Snapshot

	// The last lookup. Most mutations of a batch have the same user.
	isKnown bool
	user    []byte
	fileRev int64
}

// isVoid reports whether a mutation is void if it is applied after a rev.
func (c *fenceCheck) isVoid(mutation []byte, rev int64) bool {
	if !hasTicketEnvelope(mutation) {
		return false
	}
	o := open(mutation)
	if o.ticket.Since == 0 {
		return false
	}
	if !c.isKnown || string(c.user) != string(o.user) {
		c.isKnown, c.user, c.fileRev = true, o.user, c.tree.fenceFileRev(FenceOf(string(o.user)))
	}
	return max(c.fileRev, lastJumpUpTo(rev)) > o.ticket.Since
}
