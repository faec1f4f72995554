// Package explorer is a model checker for small durable clusters: its tests visit every order of events. The real
// epoch.Machine decides each step of a view change, and the real disks.Tracker commits, confirms, and changes the
// list. The model has only what surrounds them, and must not repeat one of their rules.
//
// Read scenarios_test.go first, which says what may happen, and then rules_test.go, which says what must not.
// doc/dev/epochs.md says what is only modelled, and what is out of bounds.
package explorer
