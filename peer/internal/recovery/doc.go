// Package recovery decides when a cluster has lost its quorum for good, and which data and hosts the next cluster
// starts with. doc/dev/recovery.md describes the protocol.
//
// A [Machine] is the state machine of one member. [Classify] tells the senders of Assemble messages apart. [Claim],
// [IsNewer] and [IsBetter] order the data of processes, so that all of them choose the same.
//
// The package is pure: it has no clock, log, network or goroutine. It reads the node through a [View], and changes it
// only by the actions that it returns.
package recovery
