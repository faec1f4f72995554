package main

import (
	"bytes"
	"time"

	"github.com/ha/doozerd/internal/journal"
)

const foreignCluster = "ANOTHER"

// foreignJournal returns the journal of a cluster with which the hosts have nothing to do.
func foreignJournal() []byte {
	var out bytes.Buffer
	w, err := journal.NewWriter(&out, journal.Record{Cluster: foreignCluster, Time: time.Now()})
	for _, r := range []journal.Record{
		{Kind: journal.File, Path: "/foreign", Rev: 1 << 50, Body: []byte("data of another cluster")},
		{Kind: journal.StateEnd, Rev: 1 << 50, Time: time.Now()},
	} {
		if err == nil {
			err = w.Write(r)
		}
	}
	if err == nil {
		err = w.Flush()
	}
	if err != nil {
		panic(err) // a buffer takes everything
	}
	return out.Bytes()
}
