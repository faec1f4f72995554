// Package jumps says how many epochs each forced recovery skips. It has only constants.
//
// The revs after a forced recovery must exceed every rev that a client has seen, because revs are preconditions and
// fencing tokens. The recovered data does not tell which epochs the lost hosts have begun without it, so a recovery skips
// as many as it can afford. doc/repair.md has the cases in which that is too few.
//
// The order of the numbers matters. An operator tries an escape first, and may later fall back to a journal or a backup
// from before the escape. So an escape skips far fewer epochs than the other two, which still end above seven escapes.
package jumps

const (
	// Escape is how many epochs an escape skips in a durable cluster. Other clusters skip none: their automatic recovery
	// may advance by as little as one epoch, and must not fall below an escape.
	Escape = 32

	// Salvage is by how many epochs a salvage advances. Salvaged journals are recognized by this number, so it is part of
	// their format.
	Salvage = 256

	// Backup is by how many epochs a start from a backup advances at most, as does an automatic recovery without a quorum
	// record. Recent data advances less. A larger number would use up the revs that JavaScript represents exactly.
	Backup = 256
)
