package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// An authority signs certificates for the address that nodes of these tests have.
type authority struct {
	tls.Certificate
	t   *testing.T
	pem string
}

func newAuthority(t *testing.T) *authority {
	t.Helper()
	c, err := Certify(x509.Certificate{IsCA: true, BasicConstraintsValid: true}, nil)
	assert.Equal(t, nil, err)
	cert, _ := PEM(c)
	return &authority{c, t, cert}
}

// pair returns a certificate with that serial number, and its key.
func (a *authority) pair(serial int64) (cert, key string) {
	a.t.Helper()
	template := x509.Certificate{SerialNumber: big.NewInt(serial), IPAddresses: []net.IP{net.ParseIP(aloneHost)}}
	c, err := Certify(template, &a.Certificate)
	assert.Equal(a.t, nil, err)
	return PEM(c)
}

// trust returns the configuration of clients that trust only this authority.
func (a *authority) trust() *tls.Config {
	pool := x509.NewCertPool()
	pool.AddCert(a.Leaf)
	return &tls.Config{RootCAs: pool}
}

// mounted is a folder of files as Kubernetes mounts it: each is a symbolic link into a
// folder that is replaced as a whole, by another link.
type mounted struct {
	t       *testing.T
	dir     string
	version int
}

func newMounted(t *testing.T) *mounted {
	t.Helper()
	s := &mounted{t: t, dir: t.TempDir()}
	for _, name := range []string{"cert.pem", "key.pem", "ca.pem"} {
		assert.Equal(t, nil, os.Symlink(filepath.Join("..data", name), filepath.Join(s.dir, name)))
	}
	return s
}

// replace replaces all files at one moment.
func (s *mounted) replace(cert, key, ca string) {
	s.t.Helper()
	s.version++
	version := fmt.Sprint("..", s.version)
	assert.Equal(s.t, nil, os.Mkdir(filepath.Join(s.dir, version), 0o700))
	for name, text := range map[string]string{"cert.pem": cert, "key.pem": key, "ca.pem": ca} {
		assert.Equal(s.t, nil, os.WriteFile(filepath.Join(s.dir, version, name), []byte(text), 0o600))
	}
	link := filepath.Join(s.dir, "..data_tmp")
	assert.Equal(s.t, nil, os.Symlink(version, link))
	assert.Equal(s.t, nil, os.Rename(link, filepath.Join(s.dir, "..data")))
}

func (s *mounted) flags() []string {
	return []string{
		"-tlscert", filepath.Join(s.dir, "cert.pem"), "-tlskey", filepath.Join(s.dir, "key.pem"), "-tlsca", filepath.Join(s.dir, "ca.pem"),
	}
}

// serial returns the number of the certificate that is shown at addr, 0 if ca has not
// signed it.
func serial(addr string, ca *authority) int64 {
	c, err := tls.Dial("tcp", addr, ca.trust())
	if err != nil {
		return 0
	}
	defer c.Close()
	return c.ConnectionState().PeerCertificates[0].SerialNumber.Int64()
}

// The files are replaced while a node runs. It uses the new ones after a while, or at once after a signal. It reports
// unusable files once.
func TestCertificateIsReplaced(t *testing.T) {
	need.Long(t)
	t.Parallel()
	ca, files := newAuthority(t), newMounted(t)
	cert, key := ca.pair(1)
	files.replace(cert, key, ca.pem)
	n := start(t, append(files.flags(), "-l", alone, "-w", alone)...)
	web := strings.Trim(strings.TrimPrefix(n.Web, "https://"), "/")
	assert.Equal(t, int64(1), serial(n.Addr, ca))

	cert, key = ca.pair(2)
	files.replace(cert, key, ca.pem)
	eventually(t, "the new certificate is used", func() bool { return serial(n.Addr, ca) == 2 && serial(web, ca) == 2 })

	files.replace(cert, "half", ca.pem)
	const refused = "cannot be used: the old certificate stays in use"
	eventually(t, "the bad files are reported", func() bool { return strings.Contains(n.Stderr(), refused) })

	ca = newAuthority(t)
	cert, key = ca.pair(3)
	files.replace(cert, key, ca.pem)
	assert.Equal(t, nil, n.cmd.Process.Signal(syscall.SIGHUP))
	eventually(t, "the new authority is used", func() bool { return serial(n.Addr, ca) == 3 && serial(web, ca) == 3 })
	assert.Equal(t, 1, strings.Count(n.Stderr(), refused))

	client := http.Client{Transport: &http.Transport{TLSClientConfig: ca.trust(), ForceAttemptHTTP2: true}}
	defer client.CloseIdleConnections()
	answer, err := client.Get(n.Web + "metrics")
	assert.Equal(t, nil, err)
	defer answer.Body.Close()
	assert.Equal(t, 2, answer.ProtoMajor)
	metrics, err := io.ReadAll(answer.Body)
	assert.Equal(t, nil, err)
	for _, file := range []string{"tlscert", "tlsca"} {
		assert.T(t, strings.Contains(string(metrics), `doozerd_certificate_expiry_timestamp_seconds{file="`+file+`"} `), file)
	}
}

// The authority of a cluster is replaced host by host, as the manual says, without a restart. Afterwards members connect
// by their new certificates in both directions, and the old authority is refused.
func TestReplaceAuthorityHostByHost(t *testing.T) {
	need.Long(t)
	old, next := newAuthority(t), newAuthority(t)
	both := old.pem + next.pem
	cert, key := old.pair(1)
	addrs := []string{freeAddr(t), freeAddr(t), freeAddr(t)}
	files := make([]*mounted, len(addrs))
	nodes := make([]*Node, len(addrs))
	flags := func(i int) []string {
		return append(files[i].flags(), "-l", addrs[i], "-a", addrs[0], "-a", addrs[1], "-a", addrs[2])
	}
	started := make(chan error)
	for i := range addrs {
		files[i] = newMounted(t)
		files[i].replace(cert, key, old.pem)
		go func() {
			var err error
			nodes[i], err = bins.Start(Options{Flags: flags(i)})
			started <- err
		}()
	}
	for range addrs {
		assert.Equal(t, nil, <-started)
	}
	for _, n := range nodes {
		defer n.Kill()
	}

	newCert, newKey := next.pair(2)
	for _, step := range []struct{ cert, key, ca string }{{cert, key, both}, {newCert, newKey, both}, {newCert, newKey, next.pem}} {
		for i, n := range nodes {
			files[i].replace(step.cert, step.key, step.ca)
			reloaded := strings.Count(n.Stderr(), `"certificate files reloaded"`)
			assert.Equal(t, nil, n.cmd.Process.Signal(syscall.SIGHUP))
			eventually(t, "the files are reloaded", func() bool { return strings.Count(n.Stderr(), `"certificate files reloaded"`) > reloaded })
		}
	}

	nodes[2].Kill()
	again, err := bins.Start(Options{Flags: flags(2)})
	assert.Equal(t, nil, err)
	defer again.Kill()
	eventually(t, "the others reach the one that was restarted", func() bool {
		up := fmt.Sprintf(`"msg":"link up","to":%q,"id":%q`, again.Addr, again.ID)
		return strings.Contains(nodes[0].Stderr(), up) && strings.Contains(nodes[1].Stderr(), up)
	})

	stale := newMounted(t)
	stale.replace(cert, key, both)
	_, err = bins.Start(Options{Flags: append(stale.flags(), "-l", alone, "-a", addrs[0])})
	assert.T(t, err != nil && strings.Contains(err.Error(), "no member answers"), err)
}

// A node keeps its entry in the DzNS over TLS by what its files hold now.
func TestAuthorityOfTheDzNSIsReplaced(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	old, next := newAuthority(t), newAuthority(t)
	cert, key := old.pair(1)
	files := newMounted(t)
	files.replace(cert, key, old.pem)
	dzns := start(t, append(files.flags(), "-l", alone, "-tlsclients")...)
	n, err := bins.Start(Options{Flags: append(files.flags(), "-l", alone, "-c", "app", "-tlsboot", "-b", "doozer:?ca="+dzns.Addr)})
	assert.Equal(t, nil, err)
	defer n.Kill()

	cert, key = next.pair(2)
	files.replace(cert, key, next.pem)
	eventually(t, "the new authority is used", func() bool { return serial(dzns.Addr, next) == 2 && serial(n.Addr, next) == 2 })
	assert.Equal(t, nil, n.Stop())
	listed, err := doozer(t, dzns, append(files.flags(), "find", "/ctl/ns")...).CombinedOutput()
	assert.Equal(t, nil, err, string(listed))
	assert.T(t, strings.Contains(string(listed), dzns.ID), string(listed))
	assert.T(t, !strings.Contains(string(listed), n.ID), string(listed))
}
