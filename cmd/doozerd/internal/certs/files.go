package certs

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/ha/doozerd/cmd/internal/pemfile"
)

// Files are the names of PEM files. That of the authorities may hold several, and
// its name may be empty: then those of the system are trusted.
type Files struct{ Cert, Key, Authorities string }

// A PairError says why a certificate and its key cannot be used, a CAError why the
// authorities cannot.
type (
	PairError struct{ error }
	CAError   struct{ error }
)

// Unwrap returns the reason.
func (e PairError) Unwrap() error { return e.error }

// Unwrap returns the reason.
func (e CAError) Unwrap() error { return e.error }

// ErrNoCertificate is the reason of a [CAError] for a file without a certificate.
var ErrNoCertificate = errors.New("there is no certificate in it")

// errDamaged reports a file that holds less than it begins.
var errDamaged = errors.New("a part of it is damaged or missing: the file may be half written")

// contents are those of the files at one time. Two can be compared.
type contents struct{ cert, key, authorities file }

type file struct{ name, text, err string }

func (f Files) read() contents {
	c := contents{cert: read(f.Cert), key: read(f.Key)}
	if f.Authorities != "" {
		c.authorities = read(f.Authorities)
	}
	return c
}

func read(name string) file {
	text, err := pemfile.Read(name)
	if err != nil {
		return file{name: name, err: err.Error()}
	}
	return file{name: name, text: string(text)}
}

// A set is what the files held at one time, ready for use.
type set struct {
	pair      tls.Certificate
	pool      *x509.CertPool    // nil: those of the system
	authority *x509.Certificate // of the pool, the one that expires first
	damage    error             // a part of a file that cannot be read, though the rest is enough

	firstToExpire *x509.Certificate // of the chain that clients need
}

func (f Files) parse(c contents) (*set, error) {
	s := &set{}
	if err := s.addPair(c.cert, c.key); err != nil {
		return nil, PairError{err}
	}
	if f.Authorities != "" {
		if err := s.addAuthorities(c.authorities); err != nil {
			return nil, CAError{err}
		}
	}
	s.firstToExpire = s.findFirstToExpire(time.Now())
	return s, nil
}

func (s *set) addPair(cert, key file) (err error) {
	if cert.err != "" {
		return errors.New(cert.err)
	}
	if key.err != "" {
		return errors.New(key.err)
	}
	if s.pair, err = tls.X509KeyPair([]byte(cert.text), []byte(key.text)); err != nil {
		return err
	}
	if _, whole := blocks(cert.text); !whole {
		s.damage = PairError{fmt.Errorf("%s: %w", cert.name, errDamaged)}
	}
	return nil
}

// addAuthorities trusts the certificates that can be read. Some old ones cannot.
func (s *set) addAuthorities(f file) error {
	if f.err != "" {
		return errors.New(f.err)
	}
	all, whole := blocks(f.text)
	if !whole {
		s.damage = CAError{fmt.Errorf("%s: %w", f.name, errDamaged)}
	}
	s.pool = x509.NewCertPool()
	for _, b := range all {
		c, err := x509.ParseCertificate(b.Bytes)
		if b.Type != "CERTIFICATE" || err != nil {
			continue
		}
		s.pool.AddCert(c)
		if s.authority == nil || c.NotAfter.Before(s.authority.NotAfter) {
			s.authority = c
		}
	}
	if s.authority == nil {
		return ErrNoCertificate
	}
	return nil
}

// blocks returns the blocks of a PEM file, and whether that is all that it begins: the
// decoder skips what is damaged.
func blocks(text string) (all []*pem.Block, whole bool) {
	rest := []byte(text)
	for {
		var b *pem.Block
		if b, rest = pem.Decode(rest); b == nil {
			break
		}
		all = append(all, b)
	}
	return all, strings.Count(text, "-----BEGIN ") <= len(all)
}
