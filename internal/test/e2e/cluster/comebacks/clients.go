package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/client"
)

const (
	filesOfHost      = 5
	thinkTime        = 40 * time.Millisecond // the average pause between two requests of a client
	operationTimeout = 4 * time.Second
	retryPause       = 50 * time.Millisecond
)

// A failure is a broken promise. Other errors are what clients must expect when hosts fail.
type failure struct{ error }

// dialOnce connects to one host. When the connection breaks, the client does not connect again, so all answers come from the same
// process. It knows nothing of earlier connections, so it does not hide what goes back.
func (s *series) dialOnce(ctx context.Context, n int) (*client.Client, error) {
	var dialled atomic.Bool
	return client.DialConfig(ctx, client.Config{
		Addrs: []string{s.c.Addr(n)}, DialTimeout: operationTimeout, RetryFor: time.Millisecond, Heartbeat: time.Second,
		DialFunc: func(ctx context.Context, network, addr string) (net.Conn, error) {
			if dialled.Swap(true) {
				return nil, errors.New("the connection was lost")
			}
			return new(net.Dialer).DialContext(ctx, network, addr)
		},
	})
}

// wait pauses a client.
func (s *series) wait(d time.Duration) {
	select {
	case <-time.After(d):
	case <-s.ctx.Done():
	}
}

// A worker writes the files of one host, and reads those of all hosts there.
type worker struct {
	s      *series
	host   int
	r      *rand.Rand
	number int64 // of the last write

	// Of the present connection:
	cl   *client.Client
	life int
	seen map[string]int64 // by path
}

func (w *worker) work() {
	for w.s.ctx.Err() == nil {
		w.life = w.s.copies.life(w.host)
		cl, err := w.s.dialOnce(w.s.ctx, w.host)
		if err == nil {
			w.cl, w.seen = cl, map[string]int64{}
			for err == nil && w.s.ctx.Err() == nil {
				err = w.step()
				w.s.wait(time.Duration(w.r.Int64N(int64(2 * thinkTime))))
			}
			cl.Close()
		}
		if broken := (failure{}); errors.As(err, &broken) {
			w.s.fail(broken)
		}
		w.s.wait(retryPause)
	}
}

// step writes or reads a file. The guard of a write is the rev of the file behind a barrier. So a write whose outcome was unknown
// cannot happen after the next one.
func (w *worker) step() error {
	ctx, cancel := context.WithTimeout(w.s.ctx, operationTimeout)
	defer cancel()
	path := pathOf(w.r.IntN(w.s.hosts)+1, w.r.IntN(filesOfHost))
	if w.r.IntN(2) == 0 {
		return w.read(ctx, path)
	}
	path = pathOf(w.host, w.r.IntN(filesOfHost))
	_, rev, err := w.cl.GetLatest(ctx, path)
	if err != nil {
		return err
	}
	a := w.s.copies.begin(w.host, w.life)
	w.number++
	a.write, a.path, a.number = true, path, w.number
	a.rev, err = w.cl.Set(ctx, path, rev, strconv.AppendInt(nil, w.number, 10))
	if err != nil {
		return err
	}
	return w.take(a)
}

func pathOf(host, file int) string { return fmt.Sprintf("/comebacks/%d/%d", host, file) }

func (w *worker) read(ctx context.Context, path string) error {
	a := w.s.copies.begin(w.host, w.life)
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

func (w *worker) take(a answer) error {
	err := w.s.copies.take(a)
	w.seen[a.path] = max(a.number, w.seen[a.path])
	return err
}

// runApplication is a program that knows all hosts and goes on by itself. Its revs never go back, unless all data was lost.
func (s *series) runApplication() {
	dial := func() (*client.Client, error) {
		return client.DialConfig(s.ctx, client.Config{Addrs: s.c.Addrs(s.hosts), RetryFor: roundLimit, Heartbeat: time.Second, MaxBackoff: 200 * time.Millisecond})
	}
	cl, err := dial()
	for ; err != nil; cl, err = dial() {
		if s.wait(retryPause); s.ctx.Err() != nil {
			return
		}
	}
	defer cl.Close()
	var last int64
	losses := s.copies.lossCount()
	for ; s.ctx.Err() == nil; s.wait(2 * thinkTime) {
		ctx, cancel := context.WithTimeout(s.ctx, operationTimeout)
		rev, err := cl.Set(ctx, "/comebacks/application", client.Clobber, nil)
		cancel()
		now := s.copies.lossCount()
		switch {
		case err == nil && rev <= last && now == losses:
			s.fail(failure{fmt.Errorf("the revs of a client went back from %d to %d", last, rev)})
		case err == nil:
			last, losses = rev, now
		case errors.Is(err, client.ErrNewCluster) && now == losses:
			s.fail(failure{fmt.Errorf("a client does not go on: %w", err)})
		case errors.Is(err, client.ErrNewCluster):
			cl.StartOver()
		}
	}
}
