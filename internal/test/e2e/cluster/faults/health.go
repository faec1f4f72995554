package faults

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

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
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		clear(s.harm.injuries)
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

// stored returns the rev up to which a host says that its journal has everything.
func (s *Site) stored(ctx context.Context, cl *client.Client, n int) (int64, error) {
	st, err := statusOf(ctx, cl)
	for _, j := range st.Journals {
		if strings.HasSuffix(j.Name, ":"+s.journalOption(n)) {
			return j.Stored, nil
		}
	}
	return 0, err
}

// awaitCopies waits until each member has all that was written, also in its journal. No later fault may take that back.
func (s *Site) awaitCopies() error {
	rev, err := s.put("/copied", "")
	if err != nil {
		return err
	}
	return s.Await("each host has all writes", func(ctx context.Context) error {
		return s.atEach(ctx, s.Members(), func(cl *client.Client, n int) error {
			if err := cl.Nop(ctx); err != nil || s.Storage == Memory {
				return err
			}
			stored, err := s.stored(ctx, cl, n)
			if err == nil && stored < rev {
				return fmt.Errorf("its journal is at rev %d of %d", stored, rev)
			}
			return err
		})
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
