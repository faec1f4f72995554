package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/compare/writers/verdict"
)

// A doozerStore has the default configuration of clients, with the addresses, the secret and the authority of the environment.
type doozerStore struct{ config client.Config }

func newDoozerStore() (store, error) {
	uri, err := client.ParseURI(os.Getenv("DOOZER_URI"))
	if err != nil {
		return nil, err
	}
	config := client.Config{Addrs: uri.Addrs, Secret: uri.Secret}
	if authority := os.Getenv("DOOZER_TLSCA"); authority != "" {
		pem, err := os.ReadFile(authority)
		if err != nil {
			return nil, err
		}
		config.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
		config.TLS.RootCAs.AppendCertsFromPEM(pem)
	}
	return doozerStore{config}, nil
}

func (s doozerStore) addrs() []string { return s.config.Addrs }

func (s doozerStore) dial(ctx context.Context, addrs []string) (connection, error) {
	config, draws := s.config, 0
	config.Addrs = addrs
	// The first draws shuffle the addresses. High ones keep their order, so that each host has clients.
	config.Rand = func() float64 {
		draws++
		if draws < len(addrs) {
			return 0.999
		}
		return rand.Float64()
	}
	c, err := client.DialConfig(ctx, config)
	return doozerConnection{c}, err
}

// noConnection matches the errors of a command that begins while its servers die or are down.
var noConnection = regexp.MustCompile(`connection refused|connection reset|broken pipe|EOF`)

func (doozerStore) put(ctx context.Context, path, body string) (int64, error) {
	var said strings.Builder
	cmd := exec.CommandContext(ctx, *doozer, "put", path, body)
	cmd.Stderr = &said
	out, err := cmd.Output()
	switch {
	case err == nil:
		return strconv.ParseInt(strings.TrimSpace(string(out)), 10, 64)
	case ctx.Err() != nil || strings.Contains(said.String(), "outcome unknown"):
		err = client.ErrUnknownOutcome
	case noConnection.MatchString(said.String()):
		err = errNoServer
	}
	return 0, fmt.Errorf("%w: %q", err, said.String())
}

func (doozerStore) outcome(err error) verdict.Outcome {
	switch {
	case errors.Is(err, client.ErrUnknownOutcome), errors.Is(err, client.ErrNotStored), errors.Is(err, context.DeadlineExceeded):
		return verdict.Unknown
	case errors.Is(err, client.ErrRevMismatch):
		return verdict.Conflict
	}
	return verdict.Refused
}

type doozerConnection struct{ *client.Client }

func (c doozerConnection) get(ctx context.Context, path string) (int64, error) {
	_, rev, err := c.Get(ctx, path, client.Now)
	return rev, err
}

func (c doozerConnection) put(ctx context.Context, path, body string) (int64, error) {
	return c.Set(ctx, path, client.Clobber, []byte(body))
}

func (c doozerConnection) replace(ctx context.Context, path string, base int64, body string) (int64, error) {
	if base == 0 {
		return c.Set(ctx, path, client.Missing, []byte(body))
	}
	revs, err := c.Txn().Replace(path, base, []byte(body)).Commit(ctx)
	if err != nil {
		return 0, err
	}
	return revs[0], nil
}

func (c doozerConnection) del(ctx context.Context, path string) error {
	return c.Del(ctx, path, client.Clobber)
}

func (c doozerConnection) history(ctx context.Context, dir string, after, last int64) (events []verdict.Event, _ error) {
	for e, err := range c.Watch(ctx, dir+"/**", after+1) {
		if err != nil || e.Rev >= last {
			return events, err
		}
		events = append(events, verdict.Event{Change: verdict.Change{Path: e.Path, Body: string(e.Body), IsDel: e.IsDel()}, Rev: e.Rev})
	}
	return nil, errWatchEnded
}

func (c doozerConnection) openSession(ctx context.Context) (session, error) {
	s, err := c.OpenSession(ctx, client.SessionConfig{})
	return &doozerSession{Session: s}, err
}

type doozerSession struct {
	*client.Session
	held *client.Lock
}

func (s *doozerSession) lock(ctx context.Context, path, body string) (_ int64, err error) {
	if s.held, err = s.Elect(ctx, path, []byte(body)); err != nil {
		return 0, err
	}
	return s.held.Token(), nil
}

func (s *doozerSession) unlock(ctx context.Context) error { return s.held.Unlock(ctx) }
func (s *doozerSession) end(ctx context.Context) error    { return s.Close(ctx) }
