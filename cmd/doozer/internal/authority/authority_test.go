package authority

import (
	"crypto/tls"
	"crypto/x509"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/manual"
)

func issue(t *testing.T, dir, name string, now time.Time) *x509.Certificate {
	t.Helper()
	a, err := Open(dir, now)
	assert.Equal(t, nil, err)
	own, _, err := a.Issue(name, now)
	assert.Equal(t, nil, err)
	pair, err := tls.LoadX509KeyPair(filepath.Join(own, CertFile), filepath.Join(own, KeyFile))
	assert.Equal(t, nil, err)
	return pair.Leaf
}

func read(t *testing.T, names ...string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(names...))
	assert.Equal(t, nil, err)
	return string(content)
}

func TestConcurrentRunsLeaveMatchingFiles(t *testing.T) {
	for range 20 {
		dir, now := filepath.Join(t.TempDir(), "certs"), time.Now()
		var runs sync.WaitGroup
		for range 4 {
			runs.Go(func() {
				a, err := Open(dir, now)
				if err == nil {
					_, _, err = a.Issue("db1", now)
				}
				if err != nil {
					t.Error(err)
				}
			})
		}
		runs.Wait()
		_, err := tls.LoadX509KeyPair(filepath.Join(dir, "db1", CertFile), filepath.Join(dir, "db1", KeyFile))
		assert.Equal(t, nil, err)
	}
}

func TestLaterCertificatesHaveTheFirstCA(t *testing.T) {
	dir, now := filepath.Join(t.TempDir(), "new", "certs"), time.Now()
	first := issue(t, dir, "db1", now)
	ca := read(t, dir, CAFile)
	roots := x509.NewCertPool()
	assert.T(t, roots.AppendCertsFromPEM([]byte(ca)))
	later := now.Add(CertLifetime)
	for _, name := range []string{"db1", "db2.example", "10.0.0.3", "fd00::4"} {
		cert := issue(t, dir, name, later)
		assert.T(t, cert.NotAfter.After(first.NotAfter), name)
		assert.Equal(t, ca, read(t, dir, name, CAFile))
		for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
			_, err := cert.Verify(x509.VerifyOptions{DNSName: name, Roots: roots, CurrentTime: later, KeyUsages: []x509.ExtKeyUsage{usage}})
			assert.Equal(t, nil, err, name)
		}
		assert.NotEqual(t, nil, cert.VerifyHostname("other"))
	}
}

func TestOnlyTheOwnerReadsKeys(t *testing.T) {
	dir := t.TempDir()
	for range 2 {
		issue(t, dir, "db1", time.Now())
		for _, name := range []string{CAKeyFile, "db1/" + KeyFile} {
			info, err := os.Stat(filepath.Join(dir, name))
			assert.Equal(t, nil, err)
			assert.Equal(t, fs.FileMode(0o600), info.Mode(), name)
		}
	}
}

func TestHalfOfACAIsNotReplaced(t *testing.T) {
	for gone, kept := range map[string]string{CAKeyFile: CAFile, CAFile: CAKeyFile} {
		dir := t.TempDir()
		issue(t, dir, "db1", time.Now())
		before := read(t, dir, kept)
		assert.Equal(t, nil, os.Remove(filepath.Join(dir, gone)))
		_, err := Open(dir, time.Now())
		assert.T(t, err != nil && strings.Contains(err.Error(), gone+" is missing"), err)
		assert.Equal(t, before, read(t, dir, kept))
	}
}

func TestNoCertificateOutlivesItsCA(t *testing.T) {
	dir, now := t.TempDir(), time.Now().Truncate(time.Second)
	issue(t, dir, "db1", now)
	assert.T(t, issue(t, dir, "db1", now.Add(CALifetime-time.Hour)).NotAfter.Equal(now.Add(CALifetime)))
	_, err := Open(dir, now.Add(CALifetime+time.Hour))
	assert.T(t, err != nil && strings.Contains(err.Error(), "expired"), err)
}

func TestNamesCannotLeaveTheDirectory(t *testing.T) {
	for arg, want := range map[string]string{
		"db1": "db1", "db1.example.:8046": "db1.example", "[::1]:8046": "::1", "[::1]": "::1", "::1": "::1",
		"": "", ".": "", "..": "", "../x": "", "a/b": "", "*.example": "", "a b": "", "-x": "", CAFile: "", CAKeyFile: "",
		"fe80::1%../x": "", strings.Repeat("a", maxName+1): "",
	} {
		name, err := ParseName(arg)
		assert.Equal(t, want, name, arg)
		assert.Equal(t, want == "", err != nil, arg)
	}
}

// What precedes a colon may be the name of another user.
func TestOnlyNumericPortIsTakenOff(t *testing.T) {
	for _, arg := range []string{"team:web", "https://db1", "db1:", "db1:65536", "db1:-1", "[::1]:web", "[team]:web"} {
		name, err := ParseName(arg)
		assert.T(t, err != nil, arg, name)
	}
}

func TestManualLifetimes(t *testing.T) {
	const year = 365 * 24 * time.Hour
	manual.Says(t, "doozer.1", manual.Number(int(CertLifetime/year))+" years, and the CA for "+manual.Number(int(CALifetime/year)))
}
