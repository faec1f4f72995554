package main

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e"
)

func TestEachConnectionGetsTheLastGoodFiles(t *testing.T) {
	dir := t.TempDir()
	o := tlsOptions{ca: filepath.Join(dir, "ca"), cert: filepath.Join(dir, "cert"), key: filepath.Join(dir, "key")}
	var pairs [2]tls.Certificate
	var certs, keys [2]string
	for k := range pairs {
		pair, err := e2e.Certify(x509.Certificate{}, nil)
		assert.Equal(t, nil, err)
		pairs[k] = pair
		certs[k], keys[k] = e2e.PEM(pair)
	}
	half := func(text string) string { return text[:len(text)/2] }
	var files tlsFiles
	_, err := files.load(o)
	assert.NotEqual(t, nil, err)
	for _, step := range []struct {
		name, ca, cert, key string
		wantCA, wantPair    int
	}{
		{"the first files", certs[0], certs[0], keys[0], 0, 0},
		{"empty files", "", "", "", 0, 0},
		{"a new certificate with the old key", certs[0], certs[1], keys[0], 0, 0},
		{"half of each", half(certs[1]), half(certs[1]), half(keys[1]), 0, 0},
		{"half of a second block", certs[1] + half(certs[0]), certs[1] + half(certs[0]), keys[1], 0, 0},
		{"a new pair beside a damaged CA", half(certs[1]), certs[1], keys[1], 0, 1},
		{"a new CA beside a damaged key", certs[1], certs[0], half(keys[0]), 1, 1},
	} {
		for name, text := range map[string]string{o.ca: step.ca, o.cert: step.cert, o.key: step.key} {
			assert.Equal(t, nil, os.WriteFile(name, []byte(text), 0o600))
		}
		c, err := files.load(o)
		assert.Equal(t, nil, err, step.name)
		roots := x509.NewCertPool()
		roots.AddCert(pairs[step.wantCA].Leaf)
		assert.T(t, roots.Equal(c.RootCAs), step.name)
		assert.Equal(t, pairs[step.wantPair].Certificate, c.Certificates[0].Certificate, step.name)
	}
}
