package client_test

import (
	"errors"
	"fmt"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/wire"
)

func TestParseURI(t *testing.T) {
	for _, v := range []struct {
		uri  string
		want client.URI
	}{
		{"doozer:?", client.URI{}},
		{"doozer:?ca=127.0.0.1:8046", client.URI{Addrs: []string{"127.0.0.1:8046"}}},
		{"doozer:?ca=host", client.URI{Addrs: []string{"host:8046"}}},
		{"doozer:?ca=host:", client.URI{Addrs: []string{"host:8046"}}},
		{"doozer:?ca=:9", client.URI{Addrs: []string{"127.0.0.1:9"}}},
		{"doozer:?ca=[::1]", client.URI{Addrs: []string{"[::1]:8046"}}},
		{"doozer:?ca=::1", client.URI{Addrs: []string{"[::1]:8046"}}},
		{"doozer:?ca=[::1]:9", client.URI{Addrs: []string{"[::1]:9"}}},
		{"doozer:?ca=a&ca=b:2", client.URI{Addrs: []string{"a:8046", "b:2"}}},
		{"doozer:?ca=a%3A1", client.URI{Addrs: []string{"a:1"}}},
		{"doozer:?cn=example", client.URI{Name: "example"}},
		{"doozer:?cn=", client.URI{}},
		{"doozer:?sk=", client.URI{Secret: ptr("")}},
		{"doozer:?sk=a%26b+c", client.URI{Secret: ptr("a&b c")}},
		{"doozer:?sk=a%2541", client.URI{Secret: ptr("a%41")}}, // decoded once
		{"doozer:?sk=task=1", client.URI{Secret: ptr("task=1")}},
		{"doozer:?un=me&x=y&cn=n", client.URI{Name: "n"}},
	} {
		got, err := client.ParseURI(v.uri)
		assert.Equal(t, nil, err)
		assert.Equal(t, v.want, got)
	}
}

func TestInvalidURIs(t *testing.T) {
	for uri, want := range map[string]string{
		"":                    "invalid uri",
		"doozer":              "invalid uri",
		"doozer:":             "invalid uri",
		"doozer:ca=a":         "invalid uri", // a valid name of a file
		"/10.0.0.1:8080":      "invalid uri",
		"DOOZER:?ca=a":        "invalid uri",
		"http://a":            "invalid uri",
		"127.0.0.1:8046":      "invalid uri",
		"doozer:?ca=%zz":      "invalid uri",
		"doozer:?ca=a;ca=b":   "invalid uri",
		"doozer:?sk=%zz":      "invalid uri",
		"a:1,sk=S":            "invalid uri: sk= must follow &",
		"doozer:?ca=a:1sk=S":  "invalid uri: sk= must follow &",
		"doozer:?ca=":         `invalid uri: ca: address "" has no host`,
		"doozer:?ca=a[":       `invalid uri: ca: address "a[" is neither host nor host:port`,
		"doozer:?ca=[::1":     `invalid uri: ca: address "[::1" is neither host nor host:port`,
		"doozer:?ca=:":        `invalid uri: ca: address ":" has no host`,
		"doozer:?ca=a:b:c:8z": `invalid uri: ca: address "a:b:c:8z" is neither host nor host:port`,
	} {
		_, err := client.ParseURI(uri)
		assert.Equal(t, true, errors.Is(err, client.ErrInvalidURI))
		assert.Equal(t, want, err.Error())
	}
}

// Errors of the DzNS say so, and the client tries at most MaxAddrs of the addresses that it lists.
func TestDzNSResponses(t *testing.T) {
	const listed = client.MaxAddrs + 50
	for _, v := range []struct {
		answer func(*wire.Request) *wire.Response
		want   string
		tried  int
	}{
		{func(*wire.Request) *wire.Response { return errorResponse(wire.Response_OTHER, "permission denied") },
			"DzNS: OTHER: permission denied", 0},
		{func(r *wire.Request) *wire.Response { return walkOfAddresses(r, listed) }, "", client.MaxAddrs},
	} {
		onNetwork(t, func(t *testing.T, n *network) {
			n.serve("dzns:1", func(p *remote) {
				p.handshake(10)
				p.handshake(10)
				for r := p.next(); r != nil; r = p.next() {
					p.send(r, v.answer(r))
				}
			})
			_, err := client.DialURI(t.Context(), "doozer:?cn=app", "doozer:?ca=dzns:1", n.config())
			if v.want != "" {
				assert.Equal(t, v.want, err.Error())
			}
			assert.Equal(t, 1+v.tried, len(n.dialedAddrs()))
		})
	}
}

// walkOfAddresses is the response to a WALK of so many files, each with an address in it.
func walkOfAddresses(r *wire.Request, files int32) *wire.Response {
	if r.GetOffset() >= files {
		return errorResponse(wire.Response_RANGE, "")
	}
	return event(5, "/ctl/ns/app/x", fmt.Sprintf("host-%d:1", r.GetOffset()))
}

func TestDialTakesTheShortForm(t *testing.T) {
	_, err := client.Dial(t.Context(), "127.0.0.1:1, 127.0.0.1:2&sk=hidden")
	_, uriErr := client.DialURI(t.Context(), "127.0.0.1:1,127.0.0.1:2", "", client.Config{})
	for _, err := range []error{err, uriErr} {
		assert.T(t, errors.Is(err, syscall.ECONNREFUSED) && strings.Count(err.Error(), "refused") == 2, err)
	}
	_, err = client.Dial(t.Context(), "127.0.0.1:1,&sk=hidden")
	assert.Equal(t, client.ErrInvalidURI, err)
}

func TestHTTPPortIsNamed(t *testing.T) {
	web := httptest.NewServer(nil)
	defer web.Close()
	_, err := client.Dial(t.Context(), web.Listener.Addr().String())
	assert.T(t, err != nil && strings.Contains(err.Error(), "this is an HTTP port"), err)
}

func TestShortFormWithIPv6(t *testing.T) {
	u, err := client.ParseURI(wire.ExpandURI("[::1], [::2],::3,[fe80::1%eth0],[::4]:9&sk=s"))
	assert.Equal(t, nil, err)
	assert.Equal(t, []string{"[::1]:8046", "[::2]:8046", "[::3]:8046", "[fe80::1%eth0]:8046", "[::4]:9"}, u.Addrs)
}

func TestMistypedURIDoesNotShowItsSecret(t *testing.T) {
	const token = "team-ABCDEFGHIJKLMNOPQRSTUVW234"
	for secret, mistakes := range map[string][]string{
		"hunter2":                {"a?sk=S", "a:1,sk=S", ":1?sk=S", "a:1 sk=S", "a;sk=S", "a:1sk=S", "a%26sk%3DS", "a S", "S@a", "me:S@a:1", "a&cn=b?sk=S"},
		token:                    {"S", "a,S", "a/S", "a:1:S", "a&cn=S"},
		"0123456789abcdef":       {"a:S"},
		strings.Repeat("5e", 32): {"S", "a,S"},
	} {
		for _, mistake := range mistakes {
			onNetwork(t, func(t *testing.T, n *network) {
				n.serve("dzns:1", func(p *remote) {
					p.handshake(10)
					for r := p.next(); r != nil; r = p.next() {
						p.send(r, errorResponse(wire.Response_RANGE, ""))
					}
				})
				for _, prefix := range []string{"", "doozer:?ca="} {
					_, err := client.DialURI(t.Context(), prefix+strings.Replace(mistake, "S", secret, 1), "dzns:1", n.config())
					assert.T(t, err != nil && !strings.Contains(err.Error(), secret), mistake, err)
				}
			})
		}
	}
}
