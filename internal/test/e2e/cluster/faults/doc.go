// Package faults lets clusters of real processes fail while applications use them, and checks what these see.
//
// A [Site] has the hosts, their disks and the network. A [Fault] is injected there, and healed. A [Workload] starts
// clients, and returns their [Checks]. A [Scenario] combines them, and [Scenario.Run] is the one loop that plays it. What a
// fault may cost follows from what has happened to the hosts: see guarantees.go.
//
// The package must not know how doozerd works. It uses the programs, the client library and the files of journals.
//
// # Adding to the library
//
// The program internal/test/compare/faultrun runs the scenarios, and has the workloads that need etcd's client. The
// figures of "make bench" inject the same faults.
//
//	type       where to add one
//	Site       host.go, disk.go
//	Fault      faults.go. An action of the operator is a fault, too: operator.go, routine.go
//	Workload   a file of its own
//	Scenario   a file of its own, and a row in faultrun/main.go
//
// Each round injects a fault, heals it, waits until the cluster is healthy, and runs the checks. Partitions need
// network namespaces. Disks that lose power also need loop devices, and so root.
//
// # Chaos
//
//	make chaos                                # one seed after the other, for 30 minutes
//	make chaos SEED=7                         # one run
//	make chaos OPTIONS='-only quota'          # only faults with this text in their name
//	make chaos OPTIONS='-programs DIR'        # test the doozerd and doozer in DIR
//
// A seed decides the cluster and its 10 rounds, but not the timing, so a failure may need several attempts. A failure
// prints its seed, the command that repeats it, and a directory with the logs and a timeline.
//
// While a minority of the hosts has a fault, all clients must keep working. The test also performs an operator's
// routine task during the fault. Each workload checks what the manual promises to its kind of client: scripts, watches,
// render, elections, queues of jobs, sessions and etcd's client.
//
// Every sixth seed, and -only 'slow volumes', runs a durable cluster on volumes that write 2 MB/s. They need root,
// loop devices, FUSE and bindfs. Without these, the seed runs its usual rounds, and -only 'slow volumes' fails.
//
// "make test-slow" runs five rounds.
package faults
