package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/report"
	"github.com/ha/doozerd/internal/wire"
)

// teams is how many clients work at the same time, each in a directory of its own.
const teams = 100

// measureUsers compares two nodes. At one, each client is a user. The other has no users and no secrets.
func measureUsers(r *report.Run) error {
	return withNode(r, func(open *e2e.Node) error {
		closed, err := r.Bins.Start(e2e.Options{Env: []string{"DOOZER_RWSECRET=rw", "DOOZER_ROSECRET=ro"}})
		if err != nil {
			return err
		}
		return errors.Join(compareUsers(r, open.Addr, closed.Addr), closed.Stop())
	})
}

func compareUsers(r *report.Run, open, closed string) error {
	const rounds, goal = 21, 1.10
	ctx := context.Background()
	admin, err := client.DialConfig(ctx, client.Config{Addrs: []string{closed}, Secret: new("rw")})
	if err != nil {
		return err
	}
	defer admin.Close()
	var anonymous, users [teams]*client.Client
	for i := range teams {
		u := access.User{Name: fmt.Sprint("team", i), Rules: []access.Rule{{Path: "/shared", Read: true}, {Path: fmt.Sprint("/team", i), Read: true, Write: true}}}
		token := u.NewToken()
		if _, err := admin.Set(ctx, wire.UsersPath, client.Missing, u.Marshal()); err != nil {
			return err
		}
		if users[i], err = client.DialConfig(ctx, client.Config{Addrs: []string{closed}, Secret: &token}); err != nil {
			return err
		}
		defer users[i].Close()
		if anonymous[i], err = client.Dial(ctx, open); err != nil {
			return err
		}
		defer anonymous[i].Close()
	}
	body := make([]byte, bodySize)
	for _, request := range []struct {
		name string
		do   func(*client.Client, string) error
	}{
		{"set", func(c *client.Client, path string) error {
			_, err := c.Set(ctx, path, client.Clobber, body)
			return err
		}},
		{"get", func(c *client.Client, path string) error { _, _, err := c.Get(ctx, path, client.Now); return err }},
	} {
		found, err := report.Interleave(rounds, teamCost(users[:], request.do), teamCost(anonymous[:], request.do))
		if err != nil {
			return err
		}
		r.Add(report.AtMost("time of a "+request.name+" by 100 users, to that by 100 clients of a node without users", goal,
			report.Ratio(found[0], found[1]), "%.2f", fmt.Sprintf(" (%.1f to %.1f µs)", report.Median(found[0]), report.Median(found[1]))))
	}
	return nil
}

// teamCost measures the time of one request in microseconds, while all clients send theirs in turn.
func teamCost(clients []*client.Client, do func(*client.Client, string) error) func() (float64, error) {
	const each = 50
	return func() (float64, error) {
		var all errgroup.Group
		began := time.Now()
		for i, c := range clients {
			all.Go(func() (err error) {
				path := fmt.Sprint("/team", i, "/file")
				for k := 0; k < each && err == nil; k++ {
					err = do(c, path)
				}
				return err
			})
		}
		err := all.Wait()
		return time.Since(began).Seconds() * 1e6 / float64(each*len(clients)), err
	}
}
