// Command writers does work that is not idempotent for the figures, with Go clients and commands of doozerd or etcd. It
// finds the servers by the environment, as those commands do. It prints a line when all writers work, and stops them at
// the end of its input. Then it compares their answers with the history, and prints the verdict as JSON.
//
// Outside its own directory, it must import nothing of this repository but the client, because make also builds it with
// that of an earlier commit.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/ha/doozerd/internal/test/compare/writers/verdict"
)

const (
	clients          = 12
	writersPerClient = 2
	clientPause      = 10 * time.Millisecond // between two tasks of a writer
	commandPause     = 50 * time.Millisecond
	requestTimeout   = 30 * time.Second // the default of doozer
)

var (
	isEtcd   = flag.Bool("etcd", false, "use the client of etcd, and etcdctl")
	doozer   = flag.String("doozer", "doozer", "the command of doozerd")
	dir      = flag.String("dir", "/writers", "a new directory for the files")
	witness  = flag.String("witness", "", "the address of a server that keeps the whole history")
	isOutage = flag.Bool("outage", false, "all servers may be down, so a command that reaches none has not failed")
)

var errWatchEnded = errors.New("the watch has ended before the last file")

// A store is doozerd or etcd.
type store interface {
	addrs() []string
	dial(ctx context.Context, addrs []string) (connection, error)      // a client of doozerd begins at the first address
	put(ctx context.Context, path, body string) (rev int64, err error) // runs the command
	outcome(error) verdict.Outcome
}

// A connection is one client of a store.
type connection interface {
	get(ctx context.Context, path string) (rev int64, err error)
	put(ctx context.Context, path, body string) (rev int64, err error)
	replace(ctx context.Context, path string, base int64, body string) (rev int64, err error) // the base 0 creates
	del(ctx context.Context, path string) error
	openSession(ctx context.Context) (session, error)
	history(ctx context.Context, dir string, after, last int64) ([]verdict.Event, error)
}

// A session holds at most one lock.
type session interface {
	lock(ctx context.Context, path, body string) (rev int64, err error)
	unlock(ctx context.Context) error
	end(ctx context.Context) error
}

func main() {
	flag.Parse()
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() (err error) {
	var s store = etcdStore{}
	if !*isEtcd {
		if s, err = newDoozerStore(); err != nil {
			return err
		}
	}
	_, first, err := mark(s, "first")
	if err != nil {
		return err
	}
	requests, err := work(s)
	if err != nil {
		return err
	}
	c, last, err := mark(s, "last")
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	history, err := c.history(ctx, *dir, first, last)
	if err != nil {
		return fmt.Errorf("reading the history: %w", err)
	}
	return json.NewEncoder(os.Stdout).Encode(verdict.Judge(requests, history))
}

// mark writes a file through a new connection to the witness. Its rev is one end of the history.
func mark(s store, name string) (c connection, rev int64, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	if c, err = s.dial(ctx, []string{*witness}); err == nil {
		rev, err = c.put(ctx, *dir+"/"+name, "")
	}
	if err != nil {
		return nil, 0, fmt.Errorf("writing the %s file: %w", name, err)
	}
	return c, rev, nil
}

// work returns the requests of each writer. The clients stay connected afterwards: closing one could withdraw a write
// that would be applied late.
func work(s store) (requests [][]verdict.Request, err error) {
	commands := &writer{store: s, name: "command"}
	writers := []*writer{commands}
	for k := range clients {
		addrs := s.addrs()
		first := k % len(addrs)
		c, err := s.dial(context.Background(), slices.Concat(addrs[first:], addrs[:first]))
		if err != nil {
			return nil, err
		}
		for range writersPerClient {
			writers = append(writers, &writer{store: s, conn: c, name: fmt.Sprint("writer", len(writers))})
		}
	}
	ctx, stop := context.WithCancel(context.Background())
	var working sync.WaitGroup
	working.Go(func() { commands.repeat(ctx, commandTasks, 0, commandPause) })
	for k, w := range writers[1:] {
		working.Go(func() { w.repeat(ctx, clientTasks, k, clientPause) })
	}
	fmt.Println("working")
	_, err = io.Copy(io.Discard, os.Stdin)
	stop()
	working.Wait()
	for _, w := range writers {
		requests = append(requests, w.requests)
	}
	return requests, err
}
