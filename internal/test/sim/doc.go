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
//
// # Checkers
//
// After some seconds the faults stop, and the cluster must recover. The checkers require:
//
//   - All nodes have the same history. It is linearizable, and no client reads backwards.
//   - Each acknowledged write is in it, once. A refused write is not.
//   - A watch misses, repeats and reorders nothing.
//   - No two clients have one lock, and no session expires while its client relies on it.
//   - No member loses its slot or its registration without a reason.
//   - At the end each operation has ended, and the living members are registered and vote.
//
// The clients run packages monitor and ticket, as package client does. In the seeds of "-only failovers", they also give
// up writes and are stopped, their connections break without a fault of a node, and copies arrive up to 10 seconds late.
// The oracle in ticketoracle.go knows the changes, and nothing of receipts:
//
//   - No write with a ticket takes effect after a later, acknowledged one of the same client.
//   - Each write has at most one change. A reported rev is true, and a void copy never takes effect. The exception is a
//     forced recovery that loses the move of the fence, and adopts a vote for the copy.
//   - A node may be unable to tell only if it is behind the client or below level 4, after a forced recovery, or if its
//     snapshot has too little history. So a durable cluster must tell after a crash of all nodes.
//   - A user neither voids nor reads the copies of another.
//
// # Drills
//
// A row of the table in scenarios.go has a name, a weight, a function that draws the plan, and the stages of the run.
// Most rows are drills, which inject one particular kind of failure instead of a random mix. Half of the seeds are
// durable: "go test ./internal/test/sim -run Mix -v" counts the mix.
//
// -only filters the seeds that -seeds covers, so a small range may contain no match. It also accepts a property such as
// slow-links, which matches both durable and in-memory clusters. This runs the first five clusters of one kind:
//
//	go run ./internal/test/sim/simulate -only salvage -seeds 100000 -clusters 5 -v
//
// To add a drill, add a row, and take its weight from a neighbour, so that all other seeds keep their rows. If a
// checker must treat the drill differently, give the plan a field for that. No code asks for the name of a row.
//
// Two seeds in five are the drill epochs, for durable clusters (doc/dev/epochs.md). Its disks use the real journal
// format, but only a model of the recorder: "make powercuts" tests the real one.
//
// In the drill second-fault, a minority fails for good, just before or during a recovery. Each connected host must
// write within 10 simulated seconds on a LAN, or 25 on a WAN. The faults include hosts that can only send, and hosts
// that crash whenever they get a vote.
//
// Six in seven seeds create their cluster at feature level 4, as users do. The others begin at level 3 or 1. "-only
// level-1" selects the latter, some of which use durable writes without a record (doc/dev/disks.md). "-only raised"
// selects the clusters that an operator raises to level 4 during faults.
//
// # After a change
//
// After a change to bootstrap or recovery (doc/dev/recovery.md), run many seeds of the drill comeback-harsh. It stops
// or crashes any number of hosts amid frequent faults, and the cluster must recover without an operator:
//
//	go run ./internal/test/sim/simulate -only comeback-harsh -first 0 -seeds 600000
//
// A refactoring must not change any run. -hash prints two hashes for each seed: events covers every message, dialled
// address and outcome with its time, and log covers what the nodes log. Compare them before and after the change. Do
// not commit them: every change of behaviour changes them.
//
//	go build -o /tmp/before ./internal/test/sim/simulate   # then change the code, and build /tmp/after
//	for v in before after; do /tmp/$v -hash -only comeback -seeds 5000 | sort >/tmp/$v.txt; done
//	diff /tmp/before.txt /tmp/after.txt
//
// For a seed that differs, compare the traces that "-seed N" prints.
//
// A drill rarely fails for a timeout that is merely too short or too long. Use -hash to see which runs your change
// reaches, and "make figures ONLY=outages" to see what it costs.
//
// Any change of behaviour gives a seed another run, so a seed is no regression test. Cover a bug by a step-by-step test
// in peer/*_test.go, or by a mutation. Tests take the first seeds of a row, and further ones until each fault that they
// expect has happened.
//
// No seed may be known to fail. Correct the product or the simulator. If the manual documents the failure as a limit,
// exempt exactly that case from the drill's checks. For example, lagging-quorum allows a session with a ttl of 3
// seconds to expire only if the session leader has changed twice.
package sim
