// Package etcdsource reads a running etcd by its JSON interface: keys, leases, users and roles.
//
// It must change nothing there. It must not use gRPC or etcd's own types either, whose initialization would slow down the
// start of every doozer command.
package etcdsource

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/internal/sys/jsoninput"
)

// Limits of one request, so that a source that hangs or never ends its answer fails the import.
const (
	RequestTimeout = time.Minute
	MaxAnswer      = 256 << 20 // bytes

	maxConns     = 16
	maxErrorText = 200
)

// IsURL reports whether the source of an import names a running etcd.
func IsURL(source string) bool {
	return strings.HasPrefix(source, "http://") || strings.HasPrefix(source, "https://")
}

// Config says how to reach etcd.
type Config struct {
	URL            string // of one member, without a path
	User, Password string // both may be empty
	TLS            *tls.Config
}

// Validate returns an error for the first invalid field. It never has the URL, which may contain a password.
func (c Config) Validate() error {
	u, err := url.Parse(c.URL)
	switch {
	case err != nil, u.Hostname() == "", strings.Contains(u.Host, ","), u.RawQuery != "", strings.Trim(u.Path, "/") != "":
		return errors.New("give the URL of one member of etcd, such as https://db1.example:2379")
	case u.User != nil:
		return errors.New("other users of this host can see a password in the URL: set ETCDCTL_USER=NAME:PASSWORD instead")
	case c.User != "" && c.Password == "":
		return errors.New("the user of etcd has no password: set ETCDCTL_USER=NAME:PASSWORD, or ETCDCTL_PASSWORD. " + withoutPassword)
	}
	return nil
}

// A Source is a running etcd. Any goroutine may use it.
type Source struct {
	config Config
	http   http.Client

	wantsCertificate atomic.Bool
	hasAnswered      atomic.Bool // by HTTP, so the URL is right

	mu    sync.Mutex
	token string // "" if etcd needs none
}

// Open signs in, if there is a user and etcd has authentication.
func Open(ctx context.Context, c Config) (*Source, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	s := &Source{config: c}
	s.config.URL = strings.TrimRight(c.URL, "/")
	secure := cmp.Or(c.TLS, new(tls.Config)).Clone()
	secure.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if len(secure.Certificates) == 0 {
			return new(tls.Certificate), nil
		}
		s.wantsCertificate.Store(true)
		return &secure.Certificates[0], nil
	}
	s.http = http.Client{
		Transport:     &http.Transport{TLSClientConfig: secure, MaxConnsPerHost: maxConns, MaxIdleConnsPerHost: maxConns},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }, // nobody else may get the password
		Timeout:       RequestTimeout,
	}
	if err := s.signIn(ctx); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Close closes the connections.
func (s *Source) Close() { s.http.CloseIdleConnections() }

// HasAuthentication reports whether etcd has asked for the password.
func (s *Source) HasAuthentication() bool { return s.currentToken() != "" }

// WantsCertificate reports whether etcd has asked for the client certificate in a request so far.
func (s *Source) WantsCertificate() bool { return s.wantsCertificate.Load() }

func (s *Source) currentToken() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.token
}

func (s *Source) signIn(ctx context.Context) error {
	if s.config.User == "" {
		return nil
	}
	var answer struct{ Token string }
	_, err := s.post(ctx, "auth/authenticate", "", object{"name": s.config.User, "password": s.config.Password}, &answer)
	if err != nil && !says(err, "authentication is not enabled") {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.token = answer.Token
	return nil
}

type object = map[string]any

// call makes a request, and returns the size of the answer. It replaces a token that has expired.
func (s *Source) call(ctx context.Context, method string, request object, answer any) (int, error) {
	size, err := s.post(ctx, method, s.currentToken(), request, answer)
	if !says(err, "invalid auth token") && !says(err, "revision of auth store is old") {
		return size, err
	}
	if err := s.signIn(ctx); err != nil {
		return 0, err
	}
	return s.post(ctx, method, s.currentToken(), request, answer)
}

func (s *Source) post(ctx context.Context, method, token string, request object, answer any) (int, error) {
	body, _ := json.Marshal(request) // cannot fail for plain values
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, s.config.URL+"/v3/"+method, bytes.NewReader(body))
	if err != nil {
		return 0, s.failure(err)
	}
	if token != "" {
		r.Header.Set("Authorization", token)
	}
	resp, err := s.http.Do(r)
	if err != nil {
		return 0, s.failure(cmp.Or(errors.Unwrap(err), err)) // without the method and the URL
	}
	defer resp.Body.Close()
	s.hasAnswered.Store(true)
	text, err := io.ReadAll(io.LimitReader(resp.Body, MaxAnswer+1))
	switch {
	case err != nil:
		return 0, s.failure(err)
	case len(text) > MaxAnswer:
		return 0, s.failure(errTooLarge)
	case resp.StatusCode != http.StatusOK:
		return 0, s.failure(refusalOf(resp.Status, text))
	}
	if err := json.Unmarshal(text, answer); err != nil {
		return 0, s.failure(fmt.Errorf("its answer is not one of etcd: %w", jsoninput.Reword(err)))
	}
	return len(text), nil
}

var errTooLarge = errors.New("an answer is too large")

func refusalOf(status string, body []byte) error {
	var answer struct{ Message string }
	if json.Unmarshal(body, &answer) != nil || answer.Message == "" {
		answer.Message = status + ": " + strings.TrimSpace(string(body))
	}
	return errors.New(answer.Message[:min(len(answer.Message), maxErrorText)])
}

func says(err error, text string) bool { return err != nil && strings.Contains(err.Error(), text) }

// An Error is a failure of the source. It hides its cause from errors.Is, because that would be taken for one of the cluster.
type Error struct {
	URL, Text string
	Advice    string // what helps; it may be empty
}

func (e *Error) Error() string { return "etcd at " + e.URL + ": " + e.Text }

// Ways out that several errors share.
const (
	withoutPassword = "If root has no password, add a user that has one, and give that in ETCDCTL_USER: " +
		"etcdctl user add importer; etcdctl user grant-role importer root"
	onlyGRPC = "this port serves only gRPC, as with --listen-client-http-urls: give the URL of that option."
)

// advice says what helps, by a part of the text of an error. The first row that matches counts.
var advice = [][2]string{
	{"user name is empty", "Set ETCDCTL_USER=root:PASSWORD. " + withoutPassword},
	{"no password user", "The JSON interface of etcd signs in only by a password, and this user has none. " + withoutPassword},
	{"authentication failed", "Check the user and the password in ETCDCTL_USER."},
	{"permission denied", "ETCDCTL_USER must name a user with the role root."},
	// etcd has accepted this client. Its JSON interface then dials its own gRPC port, with the certificate of the server.
	{"connection error: desc", "The JSON interface of etcd cannot connect to etcd itself. With --client-cert-auth, the " +
		"certificate of --cert-file needs the usage clientAuth. Restart one member with such a certificate, or give it one in " +
		"--client-cert-file and --client-key-file."},
	{"unknown authority", "Set ETCDCTL_CACERT to the file of its authority."},
	{"remote error: tls", "Set ETCDCTL_CERT and ETCDCTL_KEY to a client certificate that etcd accepts."},
	{"CommonName", "With authentication, the JSON interface of etcd takes only a client certificate without a common name " +
		"(openssl req -subj /O=importer), and signs in by a password. " + withoutPassword},
	{"HTTP response to HTTPS client", "This etcd has no TLS: write http:// in its URL."},
	{`malformed HTTP response "\x00\x00`, "It seems that " + onlyGRPC},
	{"404 Not Found", "It needs etcd 3.4 or later, with --enable-grpc-gateway."},
	{"has been compacted", "Pause the compaction of etcd, and repeat the command."},
}

func (s *Source) failure(cause error) error {
	return &Error{URL: s.config.URL, Text: cause.Error(), Advice: s.adviceFor(cause)}
}

func (s *Source) adviceFor(cause error) string {
	for _, row := range advice {
		if says(cause, row[0]) {
			return row[1]
		}
	}
	isClosed := says(cause, "EOF") || says(cause, "connection reset") || says(cause, "server closed idle connection")
	switch {
	case !isClosed || s.hasAnswered.Load():
		return ""
	case strings.HasPrefix(s.config.URL, "http://"):
		return "If this etcd uses TLS, write https:// in its URL. Otherwise repeat the command when it works."
	}
	return "If etcd runs, " + onlyGRPC
}
