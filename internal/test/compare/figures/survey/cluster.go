package survey

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
)

const (
	nodes     = 3
	readyPoll = 100 * time.Millisecond
	secret    = "a-secret-of-the-survey-0123456789"

	// Each cluster has its own ports, below those that the system gives to clients.
	ourPort, theirPort, sourcePort = 21000, 22000, 23000

	// These are added to the port of a cluster.
	peerPorts, etcdPorts, webPorts = 0, 10, 20
)

// A cluster is three durable nodes, with a client at each.
type cluster struct {
	ctx     context.Context // ends with the current step
	bins    e2e.Binaries
	dir     string
	port    int
	isEtcd  bool
	tls     *tls.Config
	procs   []*exec.Cmd
	kvs     []*etcd.Client
	natives []*client.Client
	leases  []etcd.LeaseID
	done    map[string]bool // see once
	stops   []func()        // of other clusters that a job has started
	serial  int             // see fresh
}

func (c *cluster) addr(kind, node int) string {
	return fmt.Sprint("127.0.0.1:", c.port+kind+node%nodes)
}

func (c *cluster) url(kind, node int) string {
	if c.tls != nil {
		return "https://" + c.addr(kind, node)
	}
	return "http://" + c.addr(kind, node)
}

func (c *cluster) kv(worker int) *etcd.Client       { return c.kvs[worker%nodes] }
func (c *cluster) native(worker int) *client.Client { return c.natives[worker%nodes] }

// once runs a preparation that several cases share.
func (c *cluster) once(name string, prepare func() error) error {
	if c.done[name] {
		return nil
	}
	c.done[name] = true
	return prepare()
}

// fresh returns an unused directory, which is also a prefix of keys.
func (c *cluster) fresh() string {
	c.serial++
	return fmt.Sprintf("/s/%d", c.serial)
}

func (c *cluster) start(dir string, secure bool) error {
	c.dir, c.done = filepath.Join(dir, fmt.Sprint(c.port)), map[string]bool{}
	if err := os.Mkdir(c.dir, 0o700); err != nil {
		return err
	}
	if secure {
		if err := c.makeCertificates(); err != nil {
			return err
		}
	}
	for i := range nodes {
		if err := c.startNode(i); err != nil {
			return err
		}
	}
	for i := range nodes {
		for c.ready(i) != nil {
			select {
			case <-time.After(readyPoll):
			case <-c.ctx.Done():
				logged, _ := os.ReadFile(filepath.Join(c.dir, fmt.Sprint("log", i)))
				return fmt.Errorf("node %d is not ready:\n%s", i, logged)
			}
		}
	}
	config := etcd.Config{TLS: c.tls, Logger: zap.NewNop(), DialTimeout: stepTimeout}
	if secure {
		if err := c.addUser(config); err != nil {
			return err
		}
		config.Username, config.Password = "app", secret
	}
	for i := range nodes {
		config.Endpoints = []string{c.url(etcdPorts, i)}
		kv, err := etcd.New(config)
		if err != nil {
			return err
		}
		if c.kvs = append(c.kvs, kv); c.isEtcd || secure {
			continue
		}
		native, err := client.Dial(c.ctx, c.addr(peerPorts, i))
		if err != nil {
			return err
		}
		c.natives = append(c.natives, native)
	}
	return nil
}

func (c *cluster) makeCertificates() error {
	cmd := exec.Command(c.bins.Doozer, "cert", filepath.Join(c.dir, "certs"), "127.0.0.1")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	ca, err := os.ReadFile(c.pem("ca"))
	c.tls = &tls.Config{RootCAs: x509.NewCertPool()}
	c.tls.RootCAs.AppendCertsFromPEM(ca)
	return err
}

func (c *cluster) pem(name string) string {
	return filepath.Join(c.dir, "certs", "127.0.0.1", name+".pem")
}

func (c *cluster) startNode(i int) error {
	data := filepath.Join(c.dir, fmt.Sprint("n", i))
	output, err := os.Create(filepath.Join(c.dir, fmt.Sprint("log", i)))
	if err = errors.Join(err, os.Mkdir(data, 0o700)); err != nil {
		return err
	}
	defer output.Close()
	cmd := c.doozerd(i, data)
	if c.isEtcd {
		cmd = c.etcd(i, data)
	}
	cmd.Stdout, cmd.Stderr = output, output
	if err := cmd.Start(); err != nil {
		return err
	}
	c.procs = append(c.procs, cmd)
	return nil
}

func (c *cluster) doozerd(i int, data string) *exec.Cmd {
	cmd := exec.Command(c.bins.Doozerd, "-l", c.addr(peerPorts, i), "-etcd", c.addr(etcdPorts, i),
		"-w", c.addr(webPorts, i), "-web-edit", "-journal", filepath.Join(data, "journal"), "-durable")
	cmd.Env = e2e.Environ()
	for j := range nodes {
		cmd.Args = append(cmd.Args, "-a", c.addr(peerPorts, j))
	}
	if c.tls != nil {
		cmd.Args = append(cmd.Args, "-tlscert", c.pem("cert"), "-tlskey", c.pem("key"), "-tlsca", c.pem("ca"))
		cmd.Env = append(cmd.Env, "DOOZER_RWSECRET="+secret, "DOOZER_ROSECRET=read-"+secret)
	}
	return cmd
}

func (c *cluster) etcd(i int, data string) *exec.Cmd {
	var all []string
	for j := range nodes {
		all = append(all, fmt.Sprintf("n%d=%s", j, c.url(peerPorts, j)))
	}
	clients, peers := c.url(etcdPorts, i), c.url(peerPorts, i)
	cmd := exec.Command("etcd", "--name", fmt.Sprint("n", i), "--data-dir", data, "--log-level", "error",
		"--listen-client-urls", clients, "--advertise-client-urls", clients, "--listen-peer-urls", peers,
		"--initial-advertise-peer-urls", peers, "--initial-cluster", strings.Join(all, ","))
	if c.tls != nil {
		cmd.Args = append(cmd.Args, "--cert-file", c.pem("cert"), "--key-file", c.pem("key"),
			"--peer-cert-file", c.pem("cert"), "--peer-key-file", c.pem("key"), "--peer-trusted-ca-file", c.pem("ca"))
	}
	return cmd
}

func (c *cluster) ready(i int) error {
	kind := webPorts
	if c.isEtcd {
		kind = etcdPorts
	}
	transport := &http.Transport{TLSClientConfig: c.tls.Clone(), DisableKeepAlives: true}
	return errOf(c.fetch(&http.Client{Transport: transport}, "GET", c.url(kind, i)+"/readyz", nil))
}

// addUser makes the user app, who may use all keys that begin with a slash.
func (c *cluster) addUser(config etcd.Config) error {
	if config.Endpoints = []string{c.url(etcdPorts, 0)}; !c.isEtcd {
		config.Username, config.Password = "root", secret
	}
	root, err := etcd.New(config)
	if err != nil {
		return err
	}
	defer root.Close()
	err = errors.Join(errOf(root.RoleAdd(c.ctx, "app")), errOf(root.UserAdd(c.ctx, "app", secret)), errOf(root.UserGrantRole(c.ctx, "app", "app")),
		errOf(root.RoleGrantPermission(c.ctx, "app", "/", "0", etcd.PermissionType(etcd.PermReadWrite))))
	if err != nil || !c.isEtcd {
		return err
	}
	return errors.Join(errOf(root.UserAdd(c.ctx, "root", secret)), errOf(root.UserGrantRole(c.ctx, "root", "root")), errOf(root.AuthEnable(c.ctx)))
}

func (c *cluster) stop() {
	for _, stop := range c.stops {
		stop()
	}
	for _, kv := range c.kvs {
		kv.Close()
	}
	for _, native := range c.natives {
		native.Close()
	}
	for _, p := range c.procs {
		p.Process.Kill()
		p.Wait()
	}
}

// cpuTime returns the sum of all nodes.
func (c *cluster) cpuTime() (sum time.Duration, err error) {
	for _, p := range c.procs {
		spent, err := e2e.ProcessorTime(p.Process.Pid)
		if err != nil {
			return 0, err
		}
		sum += spent
	}
	return sum, nil
}
