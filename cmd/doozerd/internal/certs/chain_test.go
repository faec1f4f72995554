package certs

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e"
)

func TestOnlyNeededCertificatesCountForTheExpiry(t *testing.T) {
	issue := func(name string, minutes time.Duration, issuer *tls.Certificate) *tls.Certificate {
		c, err := e2e.Certify(x509.Certificate{
			Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(minutes * time.Minute), IsCA: true, BasicConstraintsValid: true,
		}, issuer)
		assert.Equal(t, nil, err)
		return &c
	}
	older, root := issue("older", 110, nil), issue("root", 100, nil)
	long, short, expired := issue("long", 90, root), issue("short", 30, root), issue("expired", -1, root)
	template := *root.Leaf
	template.NotAfter = time.Now().Add(20 * time.Minute)
	der, err := x509.CreateCertificate(rand.Reader, &template, older.Leaf, root.PrivateKey.(crypto.Signer).Public(), older.PrivateKey)
	assert.Equal(t, nil, err)
	cross := &tls.Certificate{Certificate: [][]byte{der}} // has the name of the root

	type list = []*tls.Certificate
	for name, c := range map[string]struct {
		chain, roots list // the chain begins with the issuer of the leaf
		want         string
	}{
		"the leaf is first":                     {list{long}, list{root}, "leaf"},
		"an intermediate is first":              {list{short}, list{root}, "short"},
		"an intermediate has expired":           {list{expired}, list{root}, "expired"},
		"a cross-signature is unneeded":         {list{long, cross}, list{root}, "leaf"},
		"it precedes an intermediate that ends": {list{short, cross}, list{root}, "short"},
		"both roots are trusted":                {list{long, cross}, list{older, root}, "leaf"},
		"a cross-signature is needed":           {list{long, cross}, list{older}, "root"},
		"clients trust another root":            {list{short}, list{older}, "short"},
	} {
		s := &set{pair: *issue("leaf", 60, c.chain[0]), pool: x509.NewCertPool()}
		for _, link := range c.chain {
			s.pair.Certificate = append(s.pair.Certificate, link.Certificate[0])
		}
		for _, trusted := range c.roots {
			s.pool.AddCert(trusted.Leaf)
		}
		assert.Equal(t, c.want, s.findFirstToExpire(time.Now()).Subject.CommonName, name)
	}
}
