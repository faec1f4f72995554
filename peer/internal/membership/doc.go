// Package membership keeps the members of a cluster in /ctl: which processes are registered, which of them hold a slot
// and so are voters, and who is removed because it is silent or was replaced.
//
// A [Controller] compares /ctl with the desired state and requests changes. Every request has a guard, so that it fails
// if /ctl has changed in between. The package also derives the [Status] of the cluster, for operators.
//
// The package reads no clock, opens no connection and starts no goroutine: package peer calls it from the node's loop.
package membership
