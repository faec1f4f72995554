// Package core is a member without its loop. A [Core] connects consensus, the store, the membership, the sessions, the
// disks and the transfers. It applies decisions, answers proposals, and raises the level of the cluster. A [Recovery]
// is the data with which a core continues a former cluster.
//
// It must not read a clock, start a goroutine or open a connection, and knows nothing of the stages of a node. So tests
// and the simulation run it exactly as a node does.
package core
