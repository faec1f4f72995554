package faults

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// status is a part of what a node says of itself.
type status struct {
	Members []struct {
		Addr  string
		Voter bool
	}
	Journals []struct {
		Name   string
		Stored int64
	}
}

func statusOf(ctx context.Context, cl *client.Client) (st status, err error) {
	text, err := cl.Status(ctx)
	if err != nil {
		return st, err
	}
	return st, json.Unmarshal(text, &st)
}

// AwaitHealth waits until exactly the members vote, take writes and report no trouble. Then earlier faults no longer count.
func (s *Site) AwaitHealth() error {
	members := s.Members()
	want := slices.Sorted(slices.Values(s.Addrs(members...)))
	err := s.Await("the cluster is healthy", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 3*requestTimeout)
		defer cancel()
		return s.atEach(ctx, members, func(cl *client.Client, _ int) error {
			if err := cluster.CheckHealth(ctx, cl); err != nil {
				return err
			}
			if err := checkVoters(ctx, cl, want); err != nil || s.Storage != Durable {
				return err
			}
			record, _, err := cl.Get(ctx, ctl.QuorumPath, client.Now)
			if q := ctl.ParseQuorum(string(record)); err == nil && (!q.Continues() || q.Next != nil) {
				return fmt.Errorf("the disk quorum is %q", record)
			}
			return err
		})
	})
	if err == nil {
		s.recovered(cluster.UpTo(s.Cluster.Hosts)...)
	}
	return err
}

func checkVoters(ctx context.Context, cl *client.Client, want []string) error {
	if err := cl.Nop(ctx); err != nil {
		return err
	}
	st, err := statusOf(ctx, cl)
	var voters []string
	for _, m := range st.Members {
		if m.Voter {
			voters = append(voters, m.Addr)
		}
	}
	slices.Sort(voters)
	if err == nil && !slices.Equal(voters, want) {
		return fmt.Errorf("the voters are %v", voters)
	}
	return err
}

// stored returns, by host, the rev up to which some nodes say that its journal has everything. A node shows the journals that
// follow it, and doozer journal may follow any member. The answers count even if another node gives none.
func (s *Site) stored(ctx context.Context, asked []int) ([]int64, error) {
	var mu sync.Mutex
	stored := make([]int64, len(s.hosts))
	err := s.atEach(ctx, asked, func(cl *client.Client, _ int) error {
		st, err := statusOf(ctx, cl)
		mu.Lock()
		defer mu.Unlock()
		for _, j := range st.Journals {
			for n := range stored {
				if strings.HasSuffix(j.Name, ":"+s.journalOption(n)) {
					stored[n] = max(stored[n], j.Stored)
				}
			}
		}
		return err
	})
	return stored, err
}

// awaitCopies waits until each member has all that was written, also in its journal. No later fault may take that back.
func (s *Site) awaitCopies() error {
	rev, err := s.put("/copied", "")
	if err != nil {
		return err
	}
	return s.Await("each host has all writes", func(ctx context.Context) error {
		members := s.Members()
		err := s.atEach(ctx, members, func(cl *client.Client, _ int) error { return cl.Nop(ctx) })
		if err != nil || s.Storage == Memory {
			return err
		}
		stored, err := s.stored(ctx, members)
		for _, n := range members {
			if err == nil && stored[n] < rev {
				return fmt.Errorf("the journal of host %d is at rev %d of %d", n, stored[n], rev)
			}
		}
		return err
	})
}

// noteStatus writes what each member says of itself into the timeline.
func (s *Site) noteStatus() {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	err := s.atEach(ctx, s.Members(), func(cl *client.Client, n int) error {
		text, err := cl.Status(ctx)
		s.Note("status of host %d: %s", n, text)
		return err
	})
	if err != nil {
		s.Note("no status: %v", err)
	}
}
