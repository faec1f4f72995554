// Package sim simulates clusters: nodes on simulated time, with a simulated network, faults, operators and clients.
//
// It runs the code of production: a peer.Stepper has all stages of a node, from the first address that it dials to the end. Only
// the loop around them and the links are its own. links.go reports to a node what package link reports. Messages of consensus are
// encoded only in runs with damaged frames: everywhere, that would take half of the time.
//
// One seed decides everything that happens in a run. [Run] with the same seed is the same run, event for event.
//
// The checkers know nothing of Paxos. They judge what clients saw: one history, acknowledged writes present, no write
// applied twice, linearizable reads, watches without a gap, and a cluster that recovers when the faults stop.
//
// A seed draws one row of the table in scenarios.go. The row makes a plan, and all other code asks only that plan. In some
// scenarios the network reads each message, and loses or delays the ones whose loss does the most harm.
//
// The package must not read a clock or use a global source of randomness. It must not iterate over a map where the order
// can change a run.
package sim
