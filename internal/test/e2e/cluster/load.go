package cluster

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ha/doozerd/internal/test/e2e/raw"
)

// Load is a number of clients that write, or read, as fast as they get answers. Each has one connection, one pending
// request, and a file of its own. They take little processor time, so that the nodes have it.
type Load struct {
	stop    chan struct{}
	group   sync.WaitGroup
	workers []*worker
}

// A Dialer connects the kth client of a load to addr.
type Dialer func(k int, addr string) (Client, error)

// A Client repeats one operation.
type Client interface {
	Do() error // returns with the answer; an error ends the client
	SetDeadline(time.Time) error
	Close() error
}

// worker is one client of a Load.
type worker struct {
	Client
	acks []Ack
}

// Ack is the answer to one operation.
type Ack struct {
	At   time.Time
	Took time.Duration
}

// BodySize is the length of each body that a Load writes.
const BodySize = 128

// NewLoad starts clients, which are spread over the hosts.
func (c *Cluster) NewLoad(clients int, hosts ...int) (*Load, error) {
	var addrs []string
	for _, n := range hosts {
		addrs = append(addrs, c.Addr(n))
	}
	return BeginLoad(DialDoozer, clients, addrs...)
}

// maxDialing is how many clients connect at the same time. Each may make a first request, which can take long.
const maxDialing = 64

// BeginLoad starts clients, which are spread over the addresses.
func BeginLoad(dial Dialer, clients int, addrs ...string) (*Load, error) {
	l := &Load{stop: make(chan struct{})}
	all := make([]*worker, clients)
	var dialing errgroup.Group
	dialing.SetLimit(maxDialing)
	for k := range all {
		dialing.Go(func() error {
			c, err := dial(k, addrs[k%len(addrs)])
			if err == nil {
				all[k] = &worker{Client: c}
			}
			return err
		})
	}
	err := dialing.Wait()
	l.workers = slices.DeleteFunc(all, func(w *worker) bool { return w == nil })
	if err != nil {
		l.End()
		return nil, err
	}
	for _, w := range l.workers {
		l.group.Go(func() { w.run(l.stop) })
	}
	return l, nil
}

func (w *worker) run(stop <-chan struct{}) {
	for {
		select {
		case <-stop:
			return
		default:
		}
		began := time.Now()
		if w.Do() != nil {
			return
		}
		now := time.Now()
		w.acks = append(w.acks, Ack{now, now.Sub(began)})
	}
}

// doozer is a client that sends the same frame again and again. It waits for the answer to each.
type doozer struct {
	net.Conn
	in     *bufio.Reader
	frame  []byte
	answer [4096]byte
}

// DialDoozer is the Dialer of clients of doozerd that write.
func DialDoozer(k int, addr string) (Client, error) {
	request := fmt.Sprintf("SET path=/load/f%d rev=-1 value=%d*v", k, BodySize)
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	return &doozer{Conn: conn, in: bufio.NewReader(conn), frame: raw.Frame(raw.Request(request))}, nil
}

func (d *doozer) Do() error {
	if _, err := d.Write(d.frame); err != nil {
		return err
	}
	size := d.answer[:4]
	if _, err := io.ReadFull(d.in, size); err != nil {
		return err
	}
	n := binary.BigEndian.Uint32(size)
	if n > uint32(len(d.answer)) {
		return fmt.Errorf("an answer of %d bytes", n)
	}
	if _, err := io.ReadFull(d.in, d.answer[:n]); err != nil {
		return err
	}
	a, err := raw.Parse(d.answer[:n])
	if err == nil && a.Err != 0 {
		err = fmt.Errorf("error %d", a.Err)
	}
	return err
}

// endPatience is how long End waits for answers. A node that was stopped never answers.
const endPatience = 5 * time.Second

// End ends the load and returns the operations that were answered, in the order of their answers.
func (l *Load) End() []Ack {
	close(l.stop)
	for _, w := range l.workers {
		_ = w.SetDeadline(time.Now().Add(endPatience))
	}
	l.group.Wait()
	var all []Ack
	for _, w := range l.workers {
		w.Close()
		all = append(all, w.acks...)
	}
	slices.SortFunc(all, func(a, b Ack) int { return a.At.Compare(b.At) })
	return all
}
