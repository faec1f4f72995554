package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

const (
	ttl          = 10 * time.Second      // the default of sessions
	sessionDigit = 10 * time.Millisecond // to which times are rounded that depend on the ttl
)

// deaths are what can happen to the holder of a lock. The holders know one node only.
var deaths = []struct {
	what         string
	client, node bool
	goal         time.Duration
}{
	{"its client is killed", true, false, ttl},
	{"the only node that its client knows is killed", false, true, ttl * 6 / 5},
	{"its client and the node are killed", true, true, ttl * 3 / 2},
}

// measureLocks measures how soon a lock is free. Each node is the target in turn. One of them is in charge of the sessions.
func measureLocks(r *report.Run) error {
	return withCluster(r, 3, noWeb, func(c *cluster.Cluster) error {
		for _, d := range deaths {
			var took []time.Duration
			for target := 1; target <= 3; target++ {
				times, err := measureFreeing(c, target, d.client, d.node)
				if err != nil {
					return fmt.Errorf("%s: %w", d.what, err)
				}
				took = append(took, times...)
			}
			r.Add(report.AtMost("time until a lock is free, "+d.what, d.goal, report.Median(took).Round(sessionDigit), "%v",
				fmt.Sprintf(" (longest of %d: %v)", len(took), slices.Max(took).Round(sessionDigit))))
		}
		return nil
	})
}

// measureFreeing kills the holders of some locks, or their node, or both. It returns after what time others had the locks.
func measureFreeing(c *cluster.Cluster, target int, killClients, killNode bool) (took []time.Duration, err error) {
	const locks = 10
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	other, err := c.Dial(ctx, target%3+1)
	if err != nil {
		return nil, err
	}
	defer other.Close()
	waiting, err := other.OpenSession(ctx, client.SessionConfig{})
	if err != nil {
		return nil, err
	}
	var holders []*client.Client
	defer func() { closeAll(holders) }()
	for k := range locks {
		cl, err := c.Dial(ctx, target)
		if err != nil {
			return nil, err
		}
		holders = append(holders, cl)
		s, err := cl.OpenSession(ctx, client.SessionConfig{})
		if err != nil {
			return nil, err
		}
		if _, err := s.Lock(ctx, fmt.Sprint("/lock/", k)); err != nil {
			return nil, err
		}
	}
	time.Sleep(ttl / 2) // the first renewals come sooner than others

	if killNode {
		if _, err := c.Sh(fmt.Sprintf("kill -9 $(pid %d)", target)); err != nil {
			return nil, err
		}
	}
	if killClients {
		closeAll(holders) // servers see the same as when a process is killed: the connection ends, and the session does not
	}
	began := time.Now()
	took = make([]time.Duration, locks)
	var all errgroup.Group
	for k := range took {
		all.Go(func() error {
			_, err := waiting.Lock(ctx, fmt.Sprint("/lock/", k))
			took[k] = time.Since(began)
			return err
		})
	}
	if err := all.Wait(); err != nil {
		return nil, err
	}
	if killNode {
		_, err = c.Sh(fmt.Sprintf("ended %d; start %[1]d; eventually voter %[1]d", target))
	}
	return took, errors.Join(err, waiting.Close(ctx))
}

func closeAll(clients []*client.Client) {
	var all errgroup.Group
	for _, cl := range clients {
		all.Go(cl.Close)
	}
	_ = all.Wait()
}

// There are 10,000 idle sessions. With a client for each, the clients would need more of this machine than the nodes.
const (
	sessionClients = 1000
	clientSessions = 10
)

// measureSessions measures what idle sessions cost, and how soon they move when their node is killed.
func measureSessions(r *report.Run) error {
	err := withCluster(r, 3, noWeb, func(c *cluster.Cluster) error {
		idle, err := openSessions(c, 1, 2, 3)
		if err != nil {
			return err
		}
		defer idle.close()
		const span = 20 * time.Second
		before, err := processorTimes(c)
		if err != nil {
			return err
		}
		time.Sleep(span)
		after, err := processorTimes(c)
		if err != nil {
			return err
		}
		used, memory := time.Duration(0), int64(0)
		for k, n := range c.Running() {
			u, err := c.Usage(n)
			if err != nil {
				return err
			}
			used, memory = used+after[k]-before[k], max(memory, u.Resident)
		}
		r.Add(report.Plain("processor time of three nodes together, 10,000 idle sessions, of one processor", "%.1f %%", 100*used.Seconds()/span.Seconds()))
		r.Add(report.Plain("memory of a node, 10,000 idle sessions at three nodes", "%d MB", memory>>20))
		return idle.lost()
	})
	if err != nil {
		return err
	}
	return withCluster(r, 3, noWeb, func(c *cluster.Cluster) error { return measureMove(r, c) })
}

// sessions are open sessions.
type sessions struct {
	clients []*client.Client
	all     []*client.Session
}

// openSessions opens sessions at some hosts. If their node dies, the clients go on at the others.
func openSessions(c *cluster.Cluster, hosts ...int) (*sessions, error) {
	s := &sessions{make([]*client.Client, sessionClients), make([]*client.Session, sessionClients*clientSessions)}
	var opened atomic.Bool
	opening, ctx := errgroup.WithContext(context.Background())
	opening.SetLimit(manyClients)
	for k := range s.clients {
		first := c.Addr(hosts[k%len(hosts)])
		dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
			if !opened.Load() {
				addr = first
			}
			return new(net.Dialer).DialContext(ctx, network, addr)
		}
		opening.Go(func() (err error) {
			s.clients[k], err = client.DialConfig(ctx, client.Config{Addrs: c.Addrs(3), DialFunc: dial})
			for n := range clientSessions {
				if err == nil {
					s.all[k*clientSessions+n], err = s.clients[k].OpenSession(ctx, client.SessionConfig{TTL: ttl})
				}
			}
			return err
		})
	}
	err := opening.Wait()
	opened.Store(true)
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *sessions) close() {
	closeAll(slices.DeleteFunc(s.clients, func(cl *client.Client) bool { return cl == nil }))
}

// lost returns an error if a session has ended.
func (s *sessions) lost() error {
	count, reason := 0, error(nil)
	for _, one := range s.all {
		if one.Context().Err() != nil {
			count, reason = count+1, context.Cause(one.Context())
		}
	}
	if count > 0 {
		return fmt.Errorf("%d sessions were lost: %w", count, reason)
	}
	return nil
}

// measureMove kills the node of all sessions, which is in charge of them, too. It waits until each session was renewed at another
// node. A watch from a rev before that must miss nothing.
func measureMove(r *report.Run, c *cluster.Cluster) error {
	target, err := inCharge(c)
	if err != nil {
		return err
	}
	s, err := openSessions(c, target)
	if err != nil {
		return err
	}
	defer s.close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cl, err := c.Dial(ctx, target%3+1)
	if err != nil {
		return err
	}
	defer cl.Close()
	from, err := cl.Set(ctx, "/before", client.Clobber, nil)
	if err != nil {
		return err
	}
	if _, err := c.Sh(fmt.Sprintf("kill -9 $(pid %d)", target)); err != nil {
		return err
	}
	began := time.Now()
	ends := make([]time.Time, len(s.all))
	for k, one := range s.all {
		ends[k] = began.Add(one.Remaining())
	}
	for k, one := range s.all {
		// A renewal puts the end off by more than the clocks differ.
		for one.Context().Err() == nil && time.Now().Add(one.Remaining()).Sub(ends[k]) < 100*time.Millisecond {
			time.Sleep(time.Millisecond)
		}
	}
	took := time.Since(began)
	if err := s.lost(); err != nil {
		return err
	}
	to, err := cl.Set(ctx, "/after", client.Clobber, nil)
	if err != nil {
		return err
	}
	for e, err := range cl.Watch(ctx, "/**", from) {
		if err != nil {
			return fmt.Errorf("a watch from before the move: %w", err)
		}
		if e.Rev == to {
			break
		}
	}
	r.Add(report.AtMost("time until 10,000 sessions are renewed elsewhere, their node is killed", 5*time.Second, took.Round(sessionDigit), "%v",
		fmt.Sprintf(" (lost: 0; revs in that time: %d)", to-from-1)))
	return nil
}

// inCharge returns the host whose node is in charge of the sessions.
func inCharge(c *cluster.Cluster) (host int, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cl, err := c.Dial(ctx, 1)
	if err != nil {
		return 0, err
	}
	defer cl.Close()
	if _, err := cl.OpenSession(ctx, client.SessionConfig{}); err != nil { // nobody is in charge before the first session
		return 0, err
	}
	var id string
	for e, err := range cl.WatchState(ctx, "/ctl/keeper") {
		if err != nil {
			return 0, err
		}
		if e.IsSet() {
			id = string(e.Body)
			break
		}
	}
	ids, err := c.Sh("for n in 1 2 3; do id $n; done")
	if err != nil {
		return 0, err
	}
	return slices.Index(strings.Fields(ids), id) + 1, nil
}
