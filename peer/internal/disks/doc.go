// Package disks tracks the quorum of the disks, as one member sees it: which disks count, how far each has stored the
// log, and whether their hosts still confirm this epoch. From that a [Tracker] finds the committed rev, answers those
// who wait for it, and says what the next list of disks is. doc/dev/epochs.md has the rules.
//
// The package is pure. It reads no clock, starts no goroutine and does no I/O. It does not change the store, and knows
// nothing of proposals, of files on a disk, or of the view change between two epochs.
package disks
