package cluster

import (
	"bufio"
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

// hasNetem reports whether the kernel has netem, which the shell functions rough and smooth use.
func hasNetem() bool {
	dir, err := os.MkdirTemp("", "doozer-netem-")
	if err != nil {
		return false
	}
	defer os.RemoveAll(dir)
	c := &Cluster{prefix: "netem-", net: "10.77.251", dir: dir}
	if c.functions, err = functionsFile(); err != nil {
		return false
	}
	_, err = c.Sh("hosts 1; rough 1; nohosts 1")
	if err != nil {
		_, _ = c.Sh("nohosts 1")
	}
	return err == nil
}

// An emulator connects the hosts if the kernel has no netem, or if they get a [Line]. Each host has a TUN interface. This process reads the
// packets from it, and forwards, delays or drops them.
type emulator struct {
	dir      string
	mu       sync.Mutex
	ends     map[[4]byte]*os.File   // by the address of a host; this machine has one, too
	impaired map[[4]byte]bool       // hosts of which what they send is lost or late
	lines    map[byte]*Line         // by the last byte of the address of a host
	lags     map[byte]*direction    // for packets from other hosts, by the same byte
	shared   map[[2]byte]*direction // from one host to another, by the same bytes: see [Cluster.SetSites]
	between  *direction             // for packets from one host to another, or nil
	closed   chan struct{}
	work     sync.WaitGroup
	commands *os.File
}

// The shell function rough gives netem the same values.
const (
	netemLoss  = 0.3
	netemDelay = 200 * time.Millisecond // at most; uniformly distributed
)

const maxPacket = 64 << 10

// thisMachine is the last byte of the address of this machine.
const thisMachine = 254

// newEmulator makes the hosts of c.
func newEmulator(c *Cluster) (*emulator, error) {
	w := &emulator{dir: c.dir, ends: map[[4]byte]*os.File{}, impaired: map[[4]byte]bool{}, lines: map[byte]*Line{}, closed: make(chan struct{})}
	w.lags = map[byte]*direction{}
	var k int
	if _, err := fmt.Sscanf(c.net, "10.77.%d", &k); err != nil {
		return nil, err
	}
	script := ""
	for n := 0; n <= c.Hosts; n++ {
		host, device, ns := n, fmt.Sprintf("%s%d", c.prefix, n), ""
		if n == 0 {
			host = thisMachine
		}
		end, err := openTun(device)
		if err != nil {
			w.close()
			return nil, err
		}
		w.ends[[4]byte{10, 77, byte(k), byte(host)}] = end
		if n > 0 {
			ns = "-n " + device
			script += fmt.Sprintf("ip netns add %s; ip link set %s netns %[1]s; ip %[3]s link set lo up; ip %[3]s link set %[1]s name eth0\n", device, device, ns)
			device = "eth0"
		}
		script += fmt.Sprintf("ip %s addr add %s.%d/24 dev %s; ip %[1]s link set %[4]s up\n", ns, c.net, host, device)
	}
	if err := syscall.Mkfifo(filepath.Join(c.dir, "wire"), 0o600); err != nil {
		w.close()
		return nil, err
	}
	if _, err := c.Sh(script); err != nil {
		w.close()
		return nil, err
	}
	return w, w.start()
}

func (w *emulator) start() (err error) {
	// A pipe that is open for reading and writing does not block, and does not end when a writer closes it.
	if w.commands, err = os.OpenFile(filepath.Join(w.dir, "wire"), os.O_RDWR, 0); err != nil {
		return err
	}
	for from, end := range w.ends {
		w.work.Go(func() { w.forward(from, end) })
	}
	w.work.Go(w.readCommands)
	return nil
}

// functions returns shell functions that replace those for netem.
func (w *emulator) functions() string {
	return `
nohosts() { local n; for n in $(seq "$1"); do ip netns del "$yard$n"; done; }
rough() { local n; for n; do echo "rough $net.$n" >"$dir/wire"; done; }
smooth() { local n; for n; do echo "smooth $net.$n" >"$dir/wire"; done; }
`
}

// readCommands reads what these functions write into the pipe.
func (w *emulator) readCommands() {
	for lines := bufio.NewScanner(w.commands); lines.Scan(); {
		word, text, _ := strings.Cut(lines.Text(), " ")
		var a [4]byte
		if n, _ := fmt.Sscanf(text, "%d.%d.%d.%d", &a[0], &a[1], &a[2], &a[3]); n == len(a) {
			w.mu.Lock()
			w.impaired[a] = word == "rough"
			w.mu.Unlock()
		}
	}
}

// forward forwards the packets of one host.
func (w *emulator) forward(from [4]byte, end *os.File) {
	for buffer := make([]byte, maxPacket); ; {
		n, err := end.Read(buffer)
		if err != nil {
			return
		}
		packet := bytes.Clone(buffer[:n])
		const destination = 16 // in the header of IPv4
		if n < destination+4 || packet[0]>>4 != 4 {
			continue
		}
		to := w.ends[[4]byte(packet[destination:])]
		if to == nil {
			continue
		}
		w.mu.Lock()
		rough, fromLine, toLine := w.impaired[from], w.lines[from[3]], w.lines[packet[destination+3]]
		between, lag := w.between, w.lags[packet[destination+3]]
		shared := w.shared[[2]byte{from[3], packet[destination+3]}]
		w.mu.Unlock()
		isAmongHosts := from[3] != thisMachine && packet[destination+3] != thisMachine
		passes := func(l *Line) bool { return l != nil && (isAmongHosts || !l.isAmongHosts) }
		switch {
		case lag != nil && from[3] != thisMachine:
			lag.send(packet, to)
		case shared != nil:
			shared.send(packet, to)
		case between != nil && isAmongHosts:
			between.send(packet, to)
		case passes(fromLine):
			fromLine.out.send(packet, to)
		case passes(toLine):
			toLine.in.send(packet, to)
		case !rough:
			_, _ = to.Write(packet)
		case rand.Float64() >= netemLoss:
			time.AfterFunc(rand.N(netemDelay), func() { _, _ = to.Write(packet) })
		}
	}
}

func (w *emulator) close() {
	close(w.closed)
	for _, end := range w.ends {
		end.Close()
	}
	if w.commands != nil {
		w.commands.Close()
	}
	w.work.Wait()
}
