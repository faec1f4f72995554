package cluster

import "github.com/ha/doozerd/internal/test/e2e"

// A ServerFault happens to host 1 of three voters. Host 2 or, after the replacement of all, host 5 still works then.
type ServerFault struct {
	Name     string
	Script   string
	Survivor int
	Wires    bool // it needs hosts with networks of their own
}

// ServerFaults are the faults that a client must survive at its own server.
var ServerFaults = []ServerFault{
	{"killed", "kill -9 $(pid 1)", 2, false},
	{"frozen", "kill -STOP $(pid 1)", 2, false},
	{"partitioned", "cut 1 2; cut 1 3", 2, true},
	{"deaf to its peers", "deaf 1 2; deaf 1 3", 2, true},
	{"mute to its peers", "mute 1 2; mute 1 3", 2, true},
	{"starting", "kill -9 $(pid 1); cut 1 2; cut 1 3; ended 1; launchDoozerd 1", 2, true},
	{"replaced", `
		for n in 3 2 1; do
			run $((n + 3)) -a $(addr 1) -a $(addr $((n + 3))) ${durable:+-durable -journal "$dir/journal.$((n + 3))"}
			serving $((n + 3))
			ask 1 -timeout "$patience" member replace $(addr $n) $(addr $((n + 3)))
			kill $(pid $n)
		done`, 5, false},
}

// Start starts a cluster for the fault.
func (f ServerFault) Start(bins e2e.Binaries, durable bool) (*Cluster, error) {
	return StartForEtcdClients(bins, Options{Hosts: max(3, f.Survivor+1), Founders: 3, Flags: "-w false"}, durable)
}

// Inject lets the fault happen.
func (f ServerFault) Inject(c *Cluster) error {
	_, err := c.Sh(EtcdFunctions + f.Script)
	return err
}
