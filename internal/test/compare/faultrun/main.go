// Command faultrun lets clusters fail while applications use them. Its first argument is the name of a target of the Makefile:
//
//	go run ./faultrun chaos -for 30m
//	go run ./faultrun chaos -h
//
// Package faults has the faults, workloads and checks. Only those that need etcd's client library are here.
package main

import "github.com/ha/doozerd/internal/test/e2e/cluster/faults"

func main() {
	faults.Main(map[string]faults.Command{
		"chaos":     faults.ChaosCommand(newKeys),
		"comebacks": faults.ComebacksCommand,
		"histories": historiesCommand,
		"outages":   faults.OutagesCommand,
		"powercuts": faults.PowerCutsCommand,
		"soak":      faults.SoakCommand,
	})
}
