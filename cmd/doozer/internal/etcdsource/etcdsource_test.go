package etcdsource

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/keyspace"
)

// readFrom reads the keys of a server that gives these answers in turn. One that begins with ! has the status 400.
func readFrom(t *testing.T, config Config, answers ...string) (keys string, err error) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		answer, isError := strings.CutPrefix(answers[0], "!")
		if answers = answers[1:]; isError {
			w.WriteHeader(http.StatusBadRequest)
		}
		io.WriteString(w, answer)
	}))
	defer server.Close()
	config.URL = server.URL
	s, err := Open(t.Context(), config)
	assert.Equal(t, nil, err)
	defer s.Close()
	err = s.Keys(t.Context(), 1, func(k *keyspace.Key) error {
		keys += string(k.Key)
		return nil
	})
	return keys, err
}

const firstOfTwo = `{"count":"2","more":true,"kvs":[{"key":"YQ=="}]}`

func TestExpiredTokenIsReplaced(t *testing.T) {
	keys, err := readFrom(t, Config{User: "root", Password: "secret"},
		`{"token":"1"}`, firstOfTwo, `!{"message":"etcdserver: invalid auth token"}`, `{"token":"2"}`, `{"count":"1","kvs":[{"key":"Yg=="}]}`)
	assert.Equal(t, []any{"ab", nil}, []any{keys, err})
}

func TestBadPagesAreErrors(t *testing.T) {
	for second, want := range map[string]string{
		`{}`:            "as many keys as it has counted",
		`{"more":true}`: "as many keys as it has counted",
		firstOfTwo:      "not in order",
		`<html>`:        "not one of etcd",
		`!{"message":"etcdserver: mvcc: required revision has been compacted"}`: "compacted",
	} {
		_, err := readFrom(t, Config{}, firstOfTwo, second)
		assert.T(t, strings.Contains(fmt.Sprint(err), want), second, err)
	}
}

func TestAdviceNamesTheCause(t *testing.T) {
	for _, tt := range []struct{ url, cause, want string }{
		{"http://a:1", "EOF", "write https://"},
		{"http://a:1", "read: connection reset by peer", "write https://"},
		{"https://a:1", "http: server gave HTTP response to HTTPS client", "write http://"},
		{"https://a:1", "connect: connection refused", ""},

		// These are the texts of etcd 3.7.
		{"https://a:1", "EOF", "--listen-client-http-urls"},
		{"http://a:1", `transport connection broken: malformed HTTP response "\x00\x00\x06\x04"`, "--listen-client-http-urls"},
		{"https://a:1", `connection error: desc = "error reading server preface: remote error: tls: bad certificate"`, "clientAuth"},
		{"https://a:1", "remote error: tls: certificate required", "ETCDCTL_CERT"},
		{"https://a:1", "auth: authentication failed, password was given for no password user", "etcdctl user add"},
		{"https://a:1", "400 Bad Request: CommonName of client sending a request against gateway", "etcdctl user add"},
	} {
		s := &Source{config: Config{URL: tt.url}}
		failure, _ := errors.AsType[*Error](s.failure(errors.New(tt.cause)))
		assert.T(t, strings.Contains(failure.Advice, tt.want) && (tt.want == "") == (failure.Advice == ""), tt, failure.Advice)
	}
}

func TestErrorOfURLHasNoPassword(t *testing.T) {
	for _, url := range []string{"https://root:hidden@a:1", "https://root:hidden@a:x", "https://a:1,https://b:1", "http://", "http://a/v3"} {
		err := Config{URL: url}.Validate()
		assert.T(t, err != nil && !strings.Contains(err.Error(), "hidden"), url, err)
	}
}
