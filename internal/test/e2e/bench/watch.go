package main

import (
	"fmt"
	"io"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/raw"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// measureWatch compares two ways in which 1,000 clients get every event of a file: by a WATCH, and by a WAIT that they send
// again after each event.
func measureWatch(r *report.Run) error {
	const clients, rounds, goal = 1000, 5, 0.5
	return withNode(r, func(n *e2e.Node) error {
		watching := followers{path: "/watched", verb: "WATCH"}
		defer watching.close()
		waiting := followers{path: "/waited", verb: "WAIT"}
		defer waiting.close()
		for _, f := range []*followers{&watching, &waiting} {
			if err := f.connect(n, clients); err != nil {
				return err
			}
		}
		found, err := report.Interleave(rounds, watching.cost, waiting.cost)
		if err != nil {
			return err
		}
		r.Add(report.AtMost("processor time of an event for 1,000 clients with a WATCH, to that for 1,000 that send a WAIT again", goal,
			report.Ratio(found[0], found[1]), "%.2f", fmt.Sprintf(" (%.1f to %.1f ms)", report.Median(found[0]), report.Median(found[1]))))
		return nil
	})
}

// followers are clients that each get every event of one file.
type followers struct {
	path, verb string

	node   *e2e.Node
	writer *raw.Conn
	conns  []io.Closer // of the clients
	got    chan error  // nil from each client for each event
}

// connect connects the clients, and returns when all of them follow the file.
func (f *followers) connect(n *e2e.Node, clients int) (err error) {
	f.node = n
	if f.writer, err = raw.Dial(n.Addr, e2e.Patience); err != nil {
		return err
	}
	first, err := f.writer.Ask("SET path=%s rev=-1", f.path)
	if err != nil {
		return err
	}
	f.got = make(chan error, clients)
	for range clients {
		c, err := raw.Dial(n.Addr, time.Hour)
		if err != nil {
			return err
		}
		f.conns = append(f.conns, c)
		go f.follow(c, first.Rev)
	}
	return f.await()
}

// await waits until all clients have got an event.
func (f *followers) await() error {
	for range f.conns {
		if err := <-f.got; err != nil {
			return err
		}
	}
	return nil
}

func (f *followers) close() {
	for _, c := range f.conns {
		c.Close()
	}
	if f.writer != nil {
		f.writer.Close()
	}
}

// follow receives the events from rev on, until the connection ends.
func (f *followers) follow(c *raw.Conn, rev int64) {
	for asks := true; ; asks = f.verb == "WAIT" {
		if asks {
			// If this fails, so does the next answer.
			_ = c.Send(fmt.Sprintf("tag=1 %s path=%s rev=%d", f.verb, f.path, rev))
		}
		a, err := c.RecvAnswer()
		if err == nil && a.Err != 0 {
			err = fmt.Errorf("%s has ended: %+v", f.verb, a)
		}
		if a.Path != "" || err != nil { // otherwise it is a position
			rev = a.Rev + 1
			f.got <- err
		}
		if err != nil {
			return
		}
	}
}

// cost returns the processor time of the node for one event, in milliseconds.
func (f *followers) cost() (float64, error) {
	const events = 50
	before, err := f.node.ProcessorTime()
	if err != nil {
		return 0, err
	}
	for range events {
		if _, err := f.writer.Callf("SET path=%s rev=-1 value=%d*v", f.path, bodySize); err != nil {
			return 0, err
		}
		if err := f.await(); err != nil {
			return 0, err
		}
	}
	after, err := f.node.ProcessorTime()
	return (after - before).Seconds() * 1e3 / events, err
}
