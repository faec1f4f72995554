// Package authority is the certificate authority (CA) of doozer cert. It keeps the CA in a directory, and gives each
// host or client a directory of its own in there.
//
// It must never replace a CA: all certificates that the CA has signed would become invalid.
package authority

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/ha/doozerd/cmd/internal/pemfile"
	"github.com/ha/doozerd/internal/sys/localfile"
)

// The files in the directory of the CA, and in that of a host.
const (
	CAFile    = "ca.pem" // in both
	CAKeyFile = "ca-key.pem"
	CertFile  = "cert.pem"
	KeyFile   = "key.pem"
)

// Lifetimes. macOS refuses the certificate of a server that is valid for more than 825 days.
const (
	CALifetime   = 3650 * 24 * time.Hour
	CertLifetime = 730 * 24 * time.Hour

	// backdating lets a host whose clock is behind accept a new certificate.
	backdating = 24 * time.Hour
)

const (
	publicMode fs.FileMode = 0o644
	keyMode    fs.FileMode = 0o600
	dirMode    fs.FileMode = 0o755

	maxName = 253 // bytes, as in DNS
)

// An Authority signs certificates.
type Authority struct {
	dir     string
	bundle  []byte // the content of CAFile, which has several CAs while an operator changes the CA
	cert    *x509.Certificate
	key     crypto.PrivateKey
	Created bool // by this call of Open
}

// Open reads the CA in a directory. If the directory has none, Open creates it.
func Open(dir string, now time.Time) (*Authority, error) {
	held, err := lock(dir)
	if err != nil {
		return nil, err
	}
	defer held.Close()
	a := &Authority{dir: dir}
	certFile, keyFile := filepath.Join(dir, CAFile), filepath.Join(dir, CAKeyFile)
	hasCert, hasKey := exists(certFile), exists(keyFile)
	switch {
	case hasCert && !hasKey:
		return nil, fmt.Errorf("%s is missing, so %s cannot sign: put the key back, or name a new directory", keyFile, certFile)
	case hasKey && !hasCert:
		return nil, fmt.Errorf("%s is missing: copy it from a host, or name a new directory", certFile)
	case !hasCert:
		if err := create(dir, now); err != nil {
			return nil, fmt.Errorf("create the CA: %w", err)
		}
		a.Created = true
	}
	pair, err := readPair(certFile, keyFile)
	if err != nil {
		return nil, fmt.Errorf("%s and %s cannot be used: %w", certFile, keyFile, err)
	}
	a.cert, a.key = pair.Leaf, pair.PrivateKey
	switch {
	case !a.cert.IsCA:
		return nil, fmt.Errorf("%s is not the certificate of a CA", certFile)
	case now.After(a.cert.NotAfter):
		return nil, fmt.Errorf("%s has expired: name a new directory", certFile)
	}
	a.bundle, err = pemfile.Read(certFile)
	return a, err
}

func readPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := pemfile.Read(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := pemfile.Read(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

// lock creates a directory, and locks it until the result is closed. A key and its certificate are two files, so two
// commands must not write or read them at the same time.
func lock(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, dirMode); err != nil {
		return nil, err
	}
	held, err := os.Open(dir)
	if err == nil {
		awaitLock(held)
	}
	return held, err
}

func exists(name string) bool {
	_, err := os.Lstat(name)
	return !errors.Is(err, fs.ErrNotExist)
}

func create(dir string, now time.Time) error {
	cert, key, err := sign(&x509.Certificate{
		// While the CA is being changed, hosts trust two. Their names must differ.
		Subject:   pkix.Name{CommonName: "doozer authority " + rand.Text()[:8]},
		NotBefore: now.Add(-backdating), NotAfter: now.Add(CALifetime),
		KeyUsage: x509.KeyUsageCertSign, IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
	}, nil, nil)
	if err != nil {
		return err
	}
	// Even on a file system without locks, only the command that has created the key writes the certificate.
	file, err := os.OpenFile(filepath.Join(dir, CAKeyFile), os.O_WRONLY|os.O_CREATE|os.O_EXCL, keyMode)
	if err != nil {
		return err
	}
	_, err = file.Write(key)
	if err := errors.Join(err, localfile.Sync(file), file.Close()); err != nil {
		return errors.Join(err, os.Remove(file.Name()))
	}
	return write(filepath.Join(dir, CAFile), cert, publicMode)
}

// ParseName returns the name or IP address in an argument, which may have a port as in doozerd -a.
func ParseName(arg string) (string, error) {
	name := arg
	if host, port, err := net.SplitHostPort(arg); err == nil && isPort(port) {
		name = host
	}
	if addr, err := netip.ParseAddr(strings.Trim(name, "[]")); err == nil && addr.Zone() == "" {
		return addr.String(), nil
	}
	name = strings.TrimSuffix(name, ".")
	isValid := len(name) <= maxName && name != CAFile && name != CAKeyFile
	for label := range strings.SplitSeq(name, ".") {
		isValid = isValid && label != "" && label[0] != '-' && !strings.ContainsFunc(label, isNotInLabel)
	}
	if !isValid {
		return "", fmt.Errorf("%q is no host name, user name or IP address", arg)
	}
	return name, nil
}

func isPort(text string) bool {
	_, err := strconv.ParseUint(text, 10, 16)
	return err == nil
}

func isNotInLabel(r rune) bool {
	isLetter := ('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z')
	isDigit := '0' <= r && r <= '9'
	return !isLetter && !isDigit && r != '-' && r != '_'
}

// Issue writes a new key and certificate for a result of [ParseName], and a copy of the CA's certificate. It returns
// their directory, and when the certificate expires.
func (a *Authority) Issue(name string, now time.Time) (dir string, until time.Time, err error) {
	until = now.Add(CertLifetime)
	if until.After(a.cert.NotAfter) {
		until = a.cert.NotAfter
	}
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: name},
		NotBefore: now.Add(-backdating), NotAfter: until,
		KeyUsage: x509.KeyUsageDigitalSignature, BasicConstraintsValid: true,
		// Members dial each other, so each is a server and a client.
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	if ip := net.ParseIP(name); ip != nil {
		template.IPAddresses = []net.IP{ip}
	} else {
		template.DNSNames = []string{name}
	}
	cert, key, err := sign(template, a.cert, a.key)
	if err != nil {
		return "", until, fmt.Errorf("sign a certificate for %s: %w", name, err)
	}
	dir = filepath.Join(a.dir, name)
	held, err := lock(dir)
	if err != nil {
		return "", until, err
	}
	defer held.Close()
	if err := write(filepath.Join(dir, KeyFile), key, keyMode); err != nil {
		return "", until, err
	}
	if err := write(filepath.Join(dir, CertFile), cert, publicMode); err != nil {
		return "", until, err
	}
	return dir, until, write(filepath.Join(dir, CAFile), a.bundle, publicMode)
}

// sign returns a new key and its certificate, as PEM. Without an issuer, the key signs its own certificate.
func sign(template, issuer *x509.Certificate, issuerKey crypto.PrivateKey) (cert, key []byte, err error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	if issuer == nil {
		issuer, issuerKey = template, private
	}
	cert, err = x509.CreateCertificate(rand.Reader, template, issuer, private.Public(), issuerKey)
	if err != nil {
		return nil, nil, err
	}
	key, err = x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return nil, nil, err
	}
	cert = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})
	key = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	return cert, key, nil
}

func write(name string, content []byte, mode fs.FileMode) error {
	return localfile.Replacement{Write: localfile.WriteBytes(content), Mode: mode}.Replace(name)
}
