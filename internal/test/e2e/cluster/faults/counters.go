package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

const (
	countersDir    = "/counters/"
	countersOfHost = 5
	thinkTime      = 40 * time.Millisecond // the average pause between two requests of a client
)

// Counters is the workload that knows exactly which writes a fault may take: see copies. At each host, a client writes
// ascending numbers and reads those of the others. No rev and no read may go back. After each round, every host must take
// writes, and all must be one cluster.
func Counters(ctx context.Context, s *Site) (Checks, error) {
	c := newCopies(s)
	s.mu.Lock()
	s.observers = append(s.observers, c)
	s.mu.Unlock()
	for _, n := range cluster.UpTo(s.Cluster.Hosts) {
		w := &counter{s: s, copies: c, host: n}
		s.Go(func() { w.work(ctx) })
	}
	cl, err := s.dial(ctx)
	if err != nil {
		return Checks{}, err
	}
	s.Go(func() { c.roam(ctx, cl) })
	return Checks{Round: c.check, Lasts: Emptied}, c.check()
}

// A counter writes the files of one host, and reads those of all hosts there.
type counter struct {
	s      *Site
	copies *copies
	host   int
	number int64 // of the last write

	// Of the present connection:
	cl   *client.Client
	life int
	seen map[string]int64 // by path
}

func (w *counter) work(ctx context.Context) {
	for Pause(ctx, restartDelay) {
		if !slices.Contains(w.s.Members(), w.host) {
			continue
		}
		w.life = w.copies.life(w.host)
		err := w.s.at(ctx, w.host, func(cl *client.Client) (err error) {
			w.cl, w.seen = cl, map[string]int64{}
			for err == nil && Pause(ctx, rand.N(2*thinkTime)) {
				err = w.step(ctx)
			}
			return err
		})
		if isViolation(err) {
			w.s.Fail(err)
		}
	}
}

// step writes or reads a file. The guard of a write is the rev of the file behind a barrier. So a write whose outcome was unknown
// cannot happen after the next one.
func (w *counter) step(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if rand.IntN(2) == 0 {
		return w.read(ctx, counterOf(rand.IntN(w.s.Cluster.Hosts)+1))
	}
	path := counterOf(w.host)
	_, rev, err := w.cl.GetLatest(ctx, path)
	if err != nil {
		return err
	}
	a := w.copies.begin(w.host, w.life)
	w.number++
	a.write, a.path, a.number = true, path, w.number
	a.rev, err = w.cl.Set(ctx, path, rev, strconv.AppendInt(nil, w.number, 10))
	if err != nil {
		return err
	}
	return w.take(a)
}

// counterOf returns one of the files of a host.
func counterOf(host int) string { return fmt.Sprint(countersDir, host, "/", rand.IntN(countersOfHost)) }

func (w *counter) read(ctx context.Context, path string) error {
	a := w.copies.begin(w.host, w.life)
	body, _, err := w.cl.Get(ctx, path, client.Now)
	if err != nil {
		return err
	}
	if a.rev, err = w.cl.Rev(ctx); err != nil {
		return err
	}
	a.path, a.number, a.numberBefore = path, numberOf(body), w.seen[path]
	return w.take(a)
}

func numberOf(body []byte) int64 {
	number, _ := strconv.ParseInt(string(body), 10, 64) // 0 for a missing file
	return number
}

func (w *counter) take(a answer) error {
	err := w.copies.take(a)
	w.seen[a.path] = max(a.number, w.seen[a.path])
	return err
}

// roam is a client that knows all hosts and goes on by itself. Its revs never go back, unless all data was lost.
func (c *copies) roam(ctx context.Context, cl *client.Client) {
	var last int64
	losses := c.lossCount()
	for Pause(ctx, 2*thinkTime) {
		before := c.lossCount()
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		rev, err := cl.Set(ctx, countersDir+"roaming", client.Clobber, nil)
		cancel()
		now := c.lossCount()
		switch {
		case err == nil && rev <= last && now == losses:
			c.s.Fail(fmt.Errorf("the revs of a client went back from %d to %d", last, rev))
		case err == nil:
			last, losses = rev, before
		case errors.Is(err, client.ErrNewCluster) && now == losses:
			c.s.Fail(fmt.Errorf("a client does not go on: %w", err))
		case errors.Is(err, client.ErrNewCluster):
			cl.StartOver()
		}
	}
}

// check checks that each host takes writes, that there is one cluster, and that each host has all that must not be lost.
func (c *copies) check() error {
	began := time.Now()
	return c.s.Await("the counters are written and read at each host", func(ctx context.Context) error {
		if silent := c.silentSince(began); len(silent) > 0 {
			return fmt.Errorf("no write at hosts %v", silent)
		}
		want, changes := c.expected()
		err := c.compare(ctx, want)
		if (err == nil || isViolation(err)) && !c.checked(want, changes) {
			return errors.New("a host has had a fault meanwhile")
		}
		return err
	})
}

func (c *copies) compare(ctx context.Context, want contents) error {
	members := c.s.Members()
	ids := make([]string, len(members))
	err := c.s.atEach(ctx, members, func(cl *client.Client, n int) error {
		if err := cl.Nop(ctx); err != nil {
			return err
		}
		id, _, idErr := cl.Get(ctx, "@cluster", client.Now)
		files, err := walk(ctx, cl, countersDir+"*/*", client.Now)
		if err := errors.Join(idErr, err); err != nil {
			return err
		}
		ids[slices.Index(members, n)] = string(id)
		has := map[string]int64{}
		for _, f := range files {
			has[f.Path] = numberOf(f.Body)
		}
		for path, number := range want.files {
			if has[path] < number {
				return Violation("a write is lost: %s is %d, and a process or a journal has had %d all the time", path, has[path], number)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if len(slices.Compact(slices.Clone(ids))) > 1 {
		return Violation("there are several clusters: %v", ids)
	}
	c.identity = cmp.Or(c.identity, ids[0])
	if isDurable(c.s) && c.identity != ids[0] {
		return Violation("the cluster is %s, and was %s", ids[0], c.identity)
	}
	return nil
}
