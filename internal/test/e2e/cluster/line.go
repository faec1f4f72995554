package cluster

import (
	"cmp"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A Line connects a host to all others. It has a rate in each direction, and drops what its buffer cannot take.
type Line struct {
	in, out      *direction
	isAmongHosts bool // the packets of this machine do not pass it
}

// A SlowLink describes a line.
type SlowLink struct {
	Rate      float64 // bits per second; 0 means no limit
	RoundTrip time.Duration
	Queue     time.Duration // the longest wait of a packet before it is sent; 0 means 100 ms
	Loss      float64       // share of the packets
}

const (
	lineBuffer  = 100 * time.Millisecond // the longest wait of a packet before it is sent
	linePackets = 1 << 16                // on their way in one direction
)

// SetLine puts host n behind a line with a rate in bits per second. The cluster needs [Options.Lines].
func (c *Cluster) SetLine(n int, rate float64, roundTrip time.Duration) *Line {
	w := c.emulator
	l := &Line{in: w.newDirection(rate, roundTrip/2), out: w.newDirection(rate, roundTrip/2)}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lines[byte(n)] = l
	return l
}

// SetSlowLink puts host n behind a line to the other hosts. The clients of this machine are beside each host. The zero
// SlowLink removes the line. The cluster needs [Options.Lines].
func (c *Cluster) SetSlowLink(n int, link SlowLink) {
	w := c.emulator
	newDirection := func() *direction {
		d := w.newDirection(cmp.Or(link.Rate, math.Inf(1)), link.RoundTrip/2)
		d.queue, d.loss = cmp.Or(link.Queue, lineBuffer), link.Loss
		return d
	}
	var l *Line
	if link != (SlowLink{}) {
		l = &Line{in: newDirection(), out: newDirection(), isAmongHosts: true}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lines[byte(n)] = l
}

// SetDistance delays the packets between any two hosts, but not those of this machine: its clients are beside each host.
// The cluster needs [Options.Lines].
func (c *Cluster) SetDistance(roundTrip time.Duration) {
	w := c.emulator
	between := w.newDirection(math.Inf(1), roundTrip/2)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.between = between
}

// SetRoundTrip is SetDistance for one pair of hosts.
func (c *Cluster) SetRoundTrip(a, b int, roundTrip time.Duration) {
	w := c.emulator
	between := w.newDirection(math.Inf(1), roundTrip/2)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.shared == nil {
		w.shared = map[[2]byte]*direction{}
	}
	w.shared[[2]byte{byte(a), byte(b)}] = between
	w.shared[[2]byte{byte(b), byte(a)}] = between
}

// SetSites puts hosts at sites, with a link of a rate in bits per second from each site to each other one. All hosts of a site
// share its links. The result counts the bytes on all links. No sites end that. The cluster needs [Options.Lines].
func (c *Cluster) SetSites(rate float64, sites ...[]int) (carried func() int64) {
	return c.shareLinks(rate, sites, func(from, to int) [2]int { return [2]int{from, to} })
}

// SetUplinks is SetSites for hosts that each have one link to all others.
func (c *Cluster) SetUplinks(rate float64, hosts ...int) (carried func() int64) {
	sites := slices.Collect(slices.Chunk(hosts, 1))
	return c.shareLinks(rate, sites, func(from, _ int) [2]int { return [2]int{from} })
}

// shareLinks lets the packets between two sites take the link that linkOf names for their indexes.
func (c *Cluster) shareLinks(rate float64, sites [][]int, linkOf func(from, to int) [2]int) (carried func() int64) {
	w := c.emulator
	links, shared := map[[2]int]*direction{}, map[[2]byte]*direction{}
	for from, senders := range sites {
		for to, receivers := range sites {
			if from == to {
				continue
			}
			link := linkOf(from, to)
			if links[link] == nil {
				links[link] = w.newDirection(rate, 0)
			}
			for _, sender := range senders {
				for _, receiver := range receivers {
					shared[[2]byte{byte(sender), byte(receiver)}] = links[link]
				}
			}
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.shared = shared
	return func() (bytes int64) {
		for _, d := range links {
			bytes += d.bytes.Load()
		}
		return bytes
	}
}

// SetLag delays the packets that host n gets from other hosts, but not those of its clients. 0 ends that. The cluster
// needs [Options.Lines].
func (c *Cluster) SetLag(n int, delay time.Duration) {
	w := c.emulator
	var lag *direction
	if delay > 0 {
		lag = w.newDirection(math.Inf(1), delay)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lags[byte(n)] = lag
}

// Received returns the bytes of all packets that have reached the host.
func (l *Line) Received() int64 { return l.in.bytes.Load() }

// Sent returns the bytes of all packets that have left the host. One to a host with a line counts only here.
func (l *Line) Sent() int64 { return l.out.bytes.Load() }

// A direction is one half of a line.
type direction struct {
	rate    float64
	delay   time.Duration
	queue   time.Duration
	loss    float64
	packets chan delayedPacket
	bytes   atomic.Int64

	mu     sync.Mutex
	freeAt time.Time // when the last packet has been sent
}

type delayedPacket struct {
	data []byte
	to   *os.File
	due  time.Time
}

func (w *emulator) newDirection(rate float64, delay time.Duration) *direction {
	d := &direction{rate: rate, delay: delay, queue: lineBuffer, packets: make(chan delayedPacket, linePackets)}
	w.work.Go(func() {
		sleepUntil := func(due time.Time) { time.Sleep(time.Until(due)) }
		if delay > 0 && delay < time.Millisecond {
			timer := newExactTimer()
			defer timer.close()
			sleepUntil = timer.sleepUntil
		}
		for {
			select {
			case <-w.closed:
				return
			case p := <-d.packets:
				sleepUntil(p.due)
				d.bytes.Add(int64(len(p.data)))
				_, _ = p.to.Write(p.data)
			}
		}
	})
	return d
}

func (d *direction) send(data []byte, to *os.File) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	wait := max(d.freeAt.Sub(now), 0)
	if wait > d.queue || len(d.packets) == linePackets || rand.Float64() < d.loss {
		return
	}
	d.freeAt = now.Add(wait + time.Duration(float64(8*len(data))/d.rate*float64(time.Second)))
	d.packets <- delayedPacket{data, to, d.freeAt.Add(d.delay)}
}
