package main

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// The keys of the nodes, as openssl takes them.
const (
	rsaKey  = "rsa:2048"
	p256Key = "ec -pkeyopt ec_paramgen_curve:P-256"
)

// A fleetSpec describes three durable nodes with TLS, and their clients.
type fleetSpec struct {
	server, key string // the program doozerd, or "etcd"
	percent     int    // of a processor for each node, once the clients are connected

	program     string // of the clients: see ../fleet
	clients     int
	etcdClients bool // at doozerd
}

func (s fleetSpec) isEtcd() bool { return s.server == "etcd" }

// A fleetSite runs a fleetSpec on loopback addresses. Each process has its cgroup from its start on.
type fleetSite struct {
	fleetSpec
	dir       string
	web       http.Client
	processes [4]*fleetProcess // the nodes, and then the clients
	limits    [4]*cluster.Limit
	follower  int // a node that does not time the sessions
	commands  io.Writer
	answers   io.Reader
}

type fleetProcess struct {
	*exec.Cmd
	isStopped atomic.Bool
	ended     chan struct{}
}

const fleetNodes = 3

// fleetAddrs returns a text for each node. The format gets its IP address.
func fleetAddrs(format string) (addrs []string) {
	for n := range fleetNodes {
		addrs = append(addrs, fmt.Sprintf(format, fmt.Sprint("127.0.4.", n+1)))
	}
	return addrs
}

// measure returns a measurement that starts a new site for do.
func (spec fleetSpec) measure(do func(*fleetSite) (float64, error)) func() (float64, error) {
	return func() (float64, error) {
		s := &fleetSite{fleetSpec: spec}
		defer s.close()
		for _, step := range []func() error{s.prepare, s.startNodes, s.awaitNodes, s.startClients, s.limitNodes} {
			if err := step(); err != nil {
				return 0, err
			}
		}
		return do(s)
	}
}

func (s *fleetSite) prepare() (err error) {
	for n := range s.limits {
		s.limits[n] = cluster.NewLimit()
		if s.limits[n] == nil {
			return errors.New("small nodes need cgroups, which this process cannot make")
		}
		if err := s.limits[n].Prefer(); err != nil {
			return err
		}
	}
	s.dir, err = os.MkdirTemp("", "doozer-fleet-")
	if err != nil {
		return err
	}
	openssl := exec.Command("openssl", strings.Fields("req -x509 -nodes -subj /CN=node -keyout key.pem -out cert.pem"+
		" -newkey "+s.key+" -addext subjectAltName="+strings.Join(fleetAddrs("IP:%s"), ","))...)
	openssl.Dir = s.dir
	if out, err := openssl.CombinedOutput(); err != nil {
		return fmt.Errorf("openssl: %w\n%s", err, out)
	}
	pem, err := os.ReadFile(s.authority())
	trust := &tls.Config{RootCAs: x509.NewCertPool()}
	trust.RootCAs.AppendCertsFromPEM(pem)
	s.web.Timeout = 5 * time.Second
	s.web.Transport = &http.Transport{TLSClientConfig: trust, DisableKeepAlives: true}
	return err
}

func (s *fleetSite) authority() string { return filepath.Join(s.dir, "cert.pem") }

func (s *fleetSite) close() {
	for n, limit := range s.limits {
		s.stop(n, syscall.SIGKILL)
		if limit != nil {
			limit.Remove()
		}
	}
	os.RemoveAll(s.dir)
}

// command prepares process n.
func (s *fleetSite) command(n int, program, args string) *exec.Cmd {
	cmd := s.limits[n].Command(fmt.Sprintf(`exec "$0" %s 2>>log%d`, args, n), program)
	cmd.Dir, cmd.Env = s.dir, e2e.Environ()
	s.processes[n] = &fleetProcess{Cmd: cmd, ended: make(chan struct{})}
	return cmd
}

func (s *fleetSite) log(n int) string {
	text, _ := os.ReadFile(filepath.Join(s.dir, fmt.Sprint("log", n))) // empty if the process has not started
	return string(text)
}

func (s *fleetSite) start(n int) error {
	args := "-l HOST:8046 -w HOST:8000 -durable -journal HOST/journal -tlscert cert.pem -tlskey key.pem -tlsca cert.pem" +
		" -a " + strings.Join(fleetAddrs("%s:8046"), ",")
	if s.etcdClients {
		args += " -etcd HOST:2379"
	}
	if s.isEtcd() {
		args = "--name HOST --data-dir HOST --cert-file cert.pem --key-file key.pem" +
			" --listen-client-urls https://HOST:2379 --advertise-client-urls https://HOST:2379" +
			" --listen-client-http-urls https://HOST:8000" +
			" --listen-peer-urls http://HOST:2380 --initial-advertise-peer-urls http://HOST:2380" +
			" --initial-cluster " + strings.Join(fleetAddrs("%s=http://%[1]s:2380"), ",")
	}
	host := fleetAddrs("%s")[n]
	if err := os.MkdirAll(filepath.Join(s.dir, host), 0o700); err != nil {
		return err
	}
	s.command(n, s.server, strings.ReplaceAll(args, "HOST", host))
	return s.launch(n)
}

// launch starts process n, and reports if a node ends before it is stopped.
func (s *fleetSite) launch(n int) error {
	p := s.processes[n]
	if err := p.Start(); err != nil {
		return err
	}
	go func() {
		defer close(p.ended)
		_ = p.Wait() // ProcessState has the result
		if n < fleetNodes && !p.isStopped.Load() {
			e2e.ReportExit(fleetAddrs("%s")[n], p.ProcessState, s.log(n))
		}
	}()
	return nil
}

// stop ends process n, if it runs.
func (s *fleetSite) stop(n int, signal syscall.Signal) {
	if p := s.processes[n]; p != nil && p.Process != nil {
		p.isStopped.Store(true)
		_ = p.Process.Signal(signal) // it may have ended
		<-p.ended
	}
}

func eachFleetNode(do func(n int) error) error {
	for n := range fleetNodes {
		if err := do(n); err != nil {
			return err
		}
	}
	return nil
}

func (s *fleetSite) startNodes() error { return eachFleetNode(s.start) }
func (s *fleetSite) awaitNodes() error { return eachFleetNode(s.awaitReady) }

func (s *fleetSite) limitNodes() error {
	return eachFleetNode(func(n int) error { return s.limits[n].Set(s.percent) })
}

func (s *fleetSite) signalNodes(signal syscall.Signal) error {
	return eachFleetNode(func(n int) error { return s.processes[n].Process.Signal(signal) })
}

// page returns "" unless the node answers with 200.
func (s *fleetSite) page(n int, path string) string {
	resp, err := s.web.Get(fleetAddrs("https://%s:8000")[n] + path)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return ""
	}
	return string(body)
}

func (s *fleetSite) awaitReady(n int) error {
	for began := time.Now(); s.page(n, "/readyz") == ""; time.Sleep(300 * time.Millisecond) {
		if time.Since(began) > 2*time.Minute {
			return fmt.Errorf("node %d is not ready\n%s", n, s.log(n))
		}
	}
	return nil
}

func (s *fleetSite) startClients() error {
	if s.clients == 0 {
		return nil
	}
	servers := strings.Join(fleetAddrs("%s:8046"), " ")
	if s.isEtcd() || s.etcdClients {
		servers = "-etcd " + strings.Join(fleetAddrs("%s:2379"), " ")
	}
	cmd := s.command(fleetNodes, s.program, fmt.Sprintf("-n %d -tlsca cert.pem %s", s.clients, servers))
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, s.launch(fleetNodes)); err != nil {
		return err
	}
	s.commands, s.answers = in, bufio.NewReader(out)
	_, err := s.answer()
	if strings.Contains(s.log(0), "in charge of the sessions") ||
		strings.Contains(s.page(0, "/metrics"), "\netcd_server_is_leader 1") && s.isEtcd() {
		s.follower = 1
	}
	time.Sleep(2 * time.Second)
	return err
}

// ask sends a command to the clients.
func (s *fleetSite) ask(command string) (float64, error) {
	fmt.Fprintln(s.commands, command) // after an error, no answer comes
	return s.answer()
}

func (s *fleetSite) answer() (number float64, err error) {
	if _, err = fmt.Fscanln(s.answers, &number); err != nil {
		return 0, fmt.Errorf("the clients have ended: %w\n%s", err, s.log(fleetNodes))
	}
	return number, nil
}
