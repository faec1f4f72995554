package faults

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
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

// clusterOf returns the id of the cluster of a journal.
func clusterOf(text []byte) string {
	r, err := journal.NewReader(bytes.NewReader(text))
	if err != nil {
		return "?"
	}
	return r.Header().Cluster
}

// stateSize returns the size of the state with which a journal begins. It was on the disk before the journal got its name.
func stateSize(text []byte) int {
	r, err := journal.NewReader(bytes.NewReader(text))
	for err == nil {
		var record journal.Record
		if record, err = r.Next(); record.Kind == journal.StateEnd {
			return int(r.Offset())
		}
	}
	return len(text)
}

// newestState returns the newest state in the journals. Each recovery leads to higher revs.
func (s *Site) newestState() (newest cluster.JournalState, err error) {
	for _, n := range s.Members() {
		state, err := cluster.ReadJournal(s.journal(n))
		if err != nil {
			return state, fmt.Errorf("host %d: %w", n, err)
		}
		if state.Cluster != foreignCluster && state.Rev >= newest.Rev {
			newest = state
		}
	}
	return newest, nil
}

// damageJournals spoils some journals while the power is off. The first host always has a good one.
func (p *powerCuts) damageJournals(s *Site, _ []int) error {
	newest, err := s.newestState()
	if err != nil {
		return err
	}
	s.allow(Emptied) // the check is stricter: the data is that of the newest journal
	p.foreign = 0
	for _, n := range s.Members() {
		text, err := os.ReadFile(s.journal(n))
		if err != nil || len(text) == 0 {
			continue
		}
		switch k := s.Rand.IntN(16); {
		case k < 4:
			s.Count("end missing")
			err = os.Truncate(s.journal(n), int64(len(text)-s.Rand.IntN(min(len(text)-stateSize(text), 300)+1)))
		case n == 1:
		case k < 6:
			s.Count("empty disk")
			err = s.Empty(n)
		case k < 8 && p.old != nil && strings.Contains(newest.Files["/ctl/origin"], clusterOf(p.old)+" "): // else it would be one of another cluster
			s.Count("old journal")
			err = os.WriteFile(s.journal(n), p.old, 0o600)
		case k == 8 && p.foreign == 0 && s.Rand.IntN(3) == 0:
			s.Count("journal of another cluster")
			p.foreign = n
			err = os.WriteFile(s.journal(n), foreignJournal(), 0o600)
		case s.Rand.IntN(4) == 0:
			p.old = text
		}
		if err != nil {
			return err
		}
	}
	p.want, err = s.newestState()
	if err != nil {
		return err
	}
	return s.syncDisks(s.Members()...)
}
