// Package migration tests doozer import with a real etcd as its source.
package migration

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bmizerany/assert"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/manual"
	"github.com/ha/doozerd/internal/test/need"
)

var bins e2e.Binaries

func TestMain(m *testing.M) {
	if !need.SlowTestsRun() {
		return
	}
	flag.Parse()
	os.Exit(e2e.RunTests(m, 2, &bins))
}

// The commands of the manual.
const (
	trust       = "export ETCDCTL_CACERT=ca.pem"
	copyAll     = "ETCDCTL_USER=root:$OLD_PASSWORD doozer import /etcd/kv https://old1.example:2379"
	turnToNew   = "export ETCDCTL_ENDPOINTS=https://db1.example:2379 ETCDCTL_USER=root:$DOOZER_RWSECRET"
	setPassword = "etcdctl user passwd app --interactive=false <app-password"
)

// A site has an etcd and a doozerd, both with TLS and one certificate, which is its own authority.
type site struct {
	*testing.T
	ctx      context.Context
	dir      string
	tls      *tls.Config
	old, new string // addresses for clients of etcd
	uri      string // for doozer
}

func newSite(t *testing.T) *site {
	need.Programs(t, "etcd", "etcdctl", "bash")
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	s := &site{T: t, ctx: ctx, dir: t.TempDir()}
	cert, err := e2e.Certify(x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), ownHost}}, nil)
	s.must(err)
	s.must(e2e.WritePEM(cert, s.file("ca.pem"), s.file("key.pem")))
	s.tls = &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{cert}}
	s.tls.RootCAs.AddCert(cert.Leaf)
	return s
}

func (s *site) must(err error) {
	if err != nil {
		s.Helper()
		s.Fatal(err)
	}
}

func (s *site) ok(_ any, err error) {
	s.Helper()
	s.must(err)
}

func (s *site) file(name string) string { return filepath.Join(s.dir, name) }

// ownHost has no servers of other tests, so a port stays free until its server has started.
var ownHost = net.IPv4(127, 0, 49, 1)

func (s *site) freeAddr() string {
	l, err := net.Listen("tcp", ownHost.String()+":0")
	if err != nil { // macOS has only one loopback address
		l, err = net.Listen("tcp", "127.0.0.1:0")
	}
	s.must(err)
	defer l.Close()
	return l.Addr().String()
}

func (s *site) startEtcd(flags ...string) {
	s.old = s.freeAddr()
	etcd := exec.Command("etcd", append(flags, "--data-dir", s.file("etcd"), "--unsafe-no-fsync", "--bcrypt-cost", "4",
		"--listen-client-urls", "https://"+s.old, "--advertise-client-urls", "https://"+s.old, "--listen-peer-urls", "http://127.0.0.1:0",
		"--cert-file", s.file("ca.pem"), "--key-file", s.file("key.pem"))...)
	s.must(etcd.Start())
	s.Cleanup(func() {
		_ = etcd.Process.Kill() // it may have ended
		_ = etcd.Wait()
	})
}

func (s *site) startDoozerd(env []string, flags ...string) {
	s.new = s.freeAddr()
	n, err := bins.Start(e2e.Options{Env: env, Dir: s.dir, Flags: append(flags, "-etcd", s.new,
		"-journal", filepath.Join(s.TempDir(), "journal"), "-durable", "-tlscert", "ca.pem", "-tlskey", "key.pem", "-tlsca", "ca.pem")})
	s.must(err)
	s.Cleanup(func() { s.must(n.Kill()) })
	s.uri = n.Addr
}

// connect shows no certificate if there is a user.
func (s *site) connect(addr, user, password string) *clientv3.Client {
	s.Helper()
	config := clientv3.Config{Endpoints: []string{addr}, TLS: s.tls.Clone(), Username: user, Password: password, Context: s.ctx}
	if user != "" {
		config.TLS.Certificates = nil
	}
	cl, err := clientv3.New(config)
	s.must(err)
	s.Cleanup(func() { cl.Close() })
	return cl
}

// sh runs commands of the manual. They must succeed or fail as wanted, and print all phrases.
func (s *site) sh(succeeds bool, script string, phrases ...string) {
	s.Helper()
	script = strings.NewReplacer("old1.example:2379", s.old, "db1.example:2379", s.new).Replace(trust + "\n" + script)
	cmd := exec.CommandContext(s.ctx, "bash", "-ec", script)
	cmd.Dir = s.dir
	cmd.Env = append(e2e.Environ(), "PATH="+filepath.Dir(bins.Doozer)+":"+os.Getenv("PATH"), "no_proxy=*",
		"DOOZER_URI="+s.uri, "DOOZER_TLSCA=ca.pem", "DOOZER_RWSECRET=writing", "OLD_PASSWORD=old:secret")
	out, err := cmd.CombinedOutput()
	assert.Equal(s.T, succeeds, err == nil, script, string(out))
	for _, phrase := range phrases {
		assert.T(s.T, strings.Contains(string(out), phrase), phrase, string(out))
	}
}

// dump returns all keys, without their modification revisions.
func (s *site) dump(cl *clientv3.Client) string {
	s.Helper()
	resp, err := cl.Get(s.ctx, "", clientv3.WithPrefix())
	s.must(err)
	var all strings.Builder
	for _, kv := range resp.Kvs {
		fmt.Fprintf(&all, "%q %q %d %d %x\n", kv.Key, kv.Value, kv.CreateRevision, kv.Version, kv.Lease)
	}
	return all.String()
}

// proxy returns the URL of a proxy for etcd. It calls before with the number of each read of keys.
func (s *site) proxy(before func(read int64)) string {
	pass := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: s.old})
	pass.Transport = &http.Transport{TLSClientConfig: s.tls.Clone()}
	var reads atomic.Int64
	front := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v3/kv/range" {
			before(reads.Add(1))
		}
		// The server closes the request's body when the response begins. If the transport still reads
		// the body then, it breaks the connection to etcd. So the transport gets a copy.
		body, err := io.ReadAll(r.Body)
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		pass.ServeHTTP(w, r)
	}))
	front.TLS = s.tls.Clone()
	front.StartTLS()
	s.Cleanup(front.Close)
	return front.URL
}

// fill gives etcd 20,004 keys, three leases and two users. It returns the leases of the user app, of root, and one without keys.
func (s *site) fill(cl *clientv3.Client) (leases []clientv3.LeaseID) {
	ctx := s.ctx
	for first := 0; first < 20_000; first += 100 {
		var puts []clientv3.Op
		for k := first; k < first+100; k++ {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("/app/%d/%d", k%7, k), fmt.Sprint("value ", k)))
		}
		s.ok(cl.Txn(ctx).Then(puts...).Commit())
	}
	for _, ttl := range []int64{600, 30 * 86400, 900} {
		l, err := cl.Grant(ctx, ttl)
		s.must(err)
		leases = append(leases, l.ID)
	}
	s.ok(cl.Put(ctx, "/app/0/0", "second version"))
	s.ok(cl.Put(ctx, "/app/leader", "me", clientv3.WithLease(leases[0])))
	s.ok(cl.Put(ctx, "/other/event", "kept for days", clientv3.WithLease(leases[1])))
	s.ok(cl.Put(ctx, "\x00\xff odd:key%/", ""))
	s.ok(cl.Put(ctx, "/large", strings.Repeat("\xfe", 1400<<10)))
	s.ok(cl.RoleAdd(ctx, "root"))
	s.ok(cl.RoleAdd(ctx, "app"))
	s.ok(cl.RoleGrantPermission(ctx, "app", "/app/", "/app0", clientv3.PermissionType(clientv3.PermReadWrite)))
	s.ok(cl.RoleGrantPermission(ctx, "app", "/other/event", "", clientv3.PermissionType(clientv3.PermRead)))
	for _, user := range []string{"root", "app"} {
		s.ok(cl.UserAdd(ctx, user, "old:secret"))
		s.ok(cl.UserGrantRole(ctx, user, user))
	}
	s.ok(cl.AuthEnable(ctx))
	return leases
}

func TestEtcdMovesByTheManual(t *testing.T) {
	manual.Says(t, "etcd.md", trust, copyAll, turnToNew, setPassword)
	s := newSite(t)
	s.startEtcd()
	ctx, leases := s.ctx, s.fill(s.connect(s.old, "", ""))
	source := s.connect(s.old, "root", "old:secret")

	s.startDoozerd([]string{"DOOZER_RWSECRET=writing"})
	s.sh(false, copyAll, "anybody may read this cluster", "DOOZER_ROSECRET")
	s.startDoozerd([]string{"DOOZER_RWSECRET=writing", "DOOZER_ROSECRET=reading"})
	target := s.connect(s.new, "any", "writing")
	s.sh(false, "OLD_PASSWORD=wrong; "+copyAll, "authentication failed")
	s.sh(false, "unset ETCDCTL_CACERT; "+copyAll, "ETCDCTL_CACERT")
	s.sh(false, "doozer import /etcd/kv https://old1.example:2379", "ETCDCTL_USER")
	s.sh(false, strings.Replace(copyAll, "root", "app", 1), "role root")
	by := func(proxy string) string { return strings.Replace(copyAll, "https://old1.example:2379", proxy, 1) }
	s.sh(false, by(s.proxy(func(read int64) {
		if read >= 7 {
			panic(http.ErrAbortHandler)
		}
	})), "nothing was written: etcd at https://", "Repeat the command")
	s.sh(true, strings.Replace(copyAll, "import", "import -n", 1), "set /etcd/kv/:app:leader\n")
	assert.Equal(t, "", s.dump(target))

	// A writer that was not stopped.
	s.sh(false, by(s.proxy(func(read int64) {
		if read == 3 {
			_, _ = source.Txn(ctx).Then(clientv3.OpPut("/app/1/1", "late"), clientv3.OpDelete("/app/2/2")).Commit() // the import shows the result
		}
	})), "2 keys differ", `"/app/1/1"`, `"/app/2/2"`)
	s.sh(true, copyAll, "20003 keys", "3 leases, 2 users and 1 role\n", "passwords", "app, root", "only the cluster has 1 key,")
	s.sh(true, strings.Replace(copyAll, "import", "import -delete", 1))
	assert.T(t, s.dump(source) == s.dump(target), "the keys differ")

	for _, id := range leases {
		want, err := source.TimeToLive(ctx, id)
		s.must(err)
		got, err := target.TimeToLive(ctx, id)
		s.must(err)
		assert.Equal(t, want.GrantedTTL, got.GrantedTTL)
		assert.T(t, got.TTL > 0 && got.TTL < got.GrantedTTL, got.TTL)
	}
	last, err := source.Get(ctx, "/large")
	s.must(err)
	_, err = target.Get(ctx, "/large", clientv3.WithRev(last.Header.Revision))
	assert.Equal(t, rpctypes.ErrCompacted, err)

	s.must(os.WriteFile(s.file("app-password"), []byte("new-secret\n"), 0o600))
	s.sh(true, turnToNew+"\n"+setPassword)
	app := s.connect(s.new, "app", "new-secret")
	renewed, err := app.KeepAliveOnce(ctx, leases[0])
	s.must(err)
	assert.Equal(t, int64(600), renewed.TTL)
	s.ok(app.Put(ctx, "/app/leader", "still me", clientv3.WithLease(leases[0])))
	s.ok(app.Get(ctx, "/other/event"))
	_, err = app.Revoke(ctx, leases[1])
	assert.Equal(t, rpctypes.ErrPermissionDenied, err)
	_, err = app.Get(ctx, "/large")
	assert.Equal(t, rpctypes.ErrPermissionDenied, err)
}

// Kubernetes protects its etcd in this way.
func TestEtcdThatNeedsOnlyACertificate(t *testing.T) {
	s := newSite(t)
	s.startEtcd("--client-cert-auth", "--trusted-ca-file", s.file("ca.pem"))
	source := s.connect(s.old, "", "")
	s.ok(source.Put(s.ctx, "/registry/secret", "hidden"))
	const command = "unset DOOZER_RWSECRET; export {DOOZER_TLS,ETCDCTL_}CERT=ca.pem {DOOZER_TLS,ETCDCTL_}KEY=key.pem; doozer import /etcd/kv https://old1.example:2379"
	s.startDoozerd(nil)
	s.sh(false, command, "anybody may read this cluster", "-tlsclients")

	s.startDoozerd(nil, "-tlsclients")
	long := strings.Repeat("\x01", 5000)
	s.ok(source.Put(s.ctx, long, ""))
	s.sh(false, command, "it is too long", "-partial")
	s.sh(true, strings.Replace(command, "import", "import -partial", 1), "left out", "the 1 key of")
	s.ok(source.Delete(s.ctx, long))
	assert.Equal(t, s.dump(source), s.dump(s.connect(s.new, "", "")))
}
