// Package quota decides whether a node has room for the write of a client: within the quota, in the reserve above it,
// and in the backlog of changes that wait for the disks.
//
// It decides before a write is proposed. It must not affect a decided mutation, which has the same result on every
// member.
package quota
