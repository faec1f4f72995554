package cluster

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
)

// Usage has the resources that a process uses.
type Usage struct {
	Resident  int64 // bytes
	Threads   int
	Files     int // descriptors, sockets included
	Processor time.Duration
	Switches  int64 // of context, by all threads
	Calls     int64 // system calls that read or write
	Written   int64 // bytes, to disks
}

// Usage returns the resources that the node on host n uses.
func (c *Cluster) Usage(n int) (u Usage, err error) {
	status, err := e2e.ProcessStatus(c.PID(n))
	if err != nil {
		return u, err
	}
	u.Resident, u.Threads = status["VmRSS"]<<10, int(status["Threads"])
	proc := fmt.Sprintf("/proc/%d/", c.PID(n))
	files, err := os.ReadDir(proc + "fd")
	if err != nil {
		return u, err
	}
	u.Files = len(files)
	if u.Processor, err = e2e.ProcessorTime(c.PID(n)); err != nil {
		return u, err
	}
	if u.Calls, u.Written, err = inputAndOutput(proc + "io"); err != nil {
		return u, err
	}
	threads, err := os.ReadDir(proc + "task")
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		if status, err := e2e.ProcessStatus(id); err == nil { // it may have ended
			u.Switches += status["voluntary_ctxt_switches"] + status["nonvoluntary_ctxt_switches"]
		}
	}
	return u, err
}

// inputAndOutput returns how many system calls have read or written, and the bytes for disks, from the file io of a process.
func inputAndOutput(file string) (calls, written int64, err error) {
	text, err := os.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		switch n, _ := strconv.ParseInt(value, 10, 64); name {
		case "syscr", "syscw":
			calls += n
		case "write_bytes":
			written = n
		}
	}
	return calls, written, err
}

// Runtime has figures of the Go runtime of a process.
type Runtime struct {
	Goroutines int
	Heap       int64 // bytes at which the next collection starts: the live heap after the last one, and a fixed share more
}

// Runtime returns the figures of the node on host n, whose WebView must have the default port.
func (c *Cluster) Runtime(n int) (r Runtime, err error) {
	host, _, err := net.SplitHostPort(c.Addr(n))
	if err != nil {
		return r, err
	}
	answer, err := webClient.Get("http://" + host + ":8000/metrics")
	if err != nil {
		return r, err
	}
	defer answer.Body.Close()
	said := map[string]float64{}
	for lines := bufio.NewScanner(answer.Body); lines.Scan(); {
		if name, value, ok := strings.Cut(lines.Text(), " "); ok {
			said[name], _ = strconv.ParseFloat(value, 64)
		}
	}
	r = Runtime{
		Goroutines: int(said["go_goroutines"]),
		Heap:       int64(said["go_memstats_next_gc_bytes"]),
	}
	if r.Goroutines == 0 || r.Heap == 0 {
		return r, fmt.Errorf("goroutines and heap are not in the metrics of host %d: %s", n, answer.Status)
	}
	return r, nil
}

// webClient closes its connections, because they would count as descriptors of the node.
var webClient = http.Client{Timeout: e2e.Patience, Transport: &http.Transport{DisableKeepAlives: true}}
