package web

import (
	"encoding/base64"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/access"
)

func TestSecrets(t *testing.T) {
	tr := newTree(t, 10)
	basic := func(password string) string {
		r := httptest.NewRequest("GET", "/", nil)
		r.SetBasicAuth("anybody", password)
		return r.Header.Get("Authorization")
	}
	for _, c := range []struct {
		rw, ro, password string
		want             int
	}{
		{"", "", "", 200},
		{"", "", "any", 200},
		{"w", "", "", 200},
		{"w", "r", "", 401},
		{"w", "r", "x", 401},
		{"w", "r", "w", 200},
		{"w", "r", "r", 200},
		{"s", "s", "s", 200},
	} {
		v := viewOf(t, Config{Node: tr, RWSecret: c.rw, ROSecret: c.ro})
		for _, url := range []string{"/", "/_/list?dir=/", "/metrics"} {
			assert.Equal(t, c.want, get(v, url, "Authorization", basic(c.password)).Code)
			assert.Equal(t, c.want, get(v, url, "Authorization", "Bearer "+c.password).Code)
			if c.password == "" {
				assert.Equal(t, c.want, get(v, url).Code)
				assert.Equal(t, c.want, get(v, url, "Cookie", "doozer-8000=old").Code)
			}
		}
		assert.Equal(t, "ok\n", get(v, "/livez").Body.String())
		assert.Equal(t, "ok\n", get(v, "/readyz").Body.String())
	}
	v := viewOf(t, Config{Node: tr, RWSecret: "w", ROSecret: "r", Profile: true})
	for _, url := range []string{"/", "/events", "/metrics", "/debug/pprof/"} {
		w := get(v, url)
		assert.Equal(t, http.StatusUnauthorized, w.Code)
		contains(t, w.Header().Get("WWW-Authenticate"), "Basic ")
	}
	// The browser would open its password dialog over the page.
	assert.Equal(t, "", get(v, "/_/list?dir=/").Header().Get("WWW-Authenticate"))
}

// While a secret is being changed, the old and the new one are accepted. An empty one grants access to everybody.
func TestOldSecrets(t *testing.T) {
	for _, c := range []struct {
		oldRW, oldRO []string
		everyone     access.Level
		by           map[string]access.Level
	}{
		{nil, nil, access.None, map[string]access.Level{"w": access.Admin, "w0": access.None, "r": access.Reader, "r0": access.None}},
		{[]string{"w0"}, []string{"r0"}, access.None, map[string]access.Level{"w": access.Admin, "w0": access.Admin, "r": access.Reader, "r0": access.Reader}},
		{[]string{"r"}, []string{"w"}, access.None, map[string]access.Level{"w": access.Admin, "r": access.Admin}},
		{nil, []string{""}, access.Reader, map[string]access.Level{"w": access.Admin, "r": access.Reader, "": access.Reader}},
		{[]string{""}, nil, access.Admin, map[string]access.Level{"w": access.Admin, "r": access.Admin, "x": access.Admin}},
	} {
		g := newAuthenticator(Config{Node: newTree(t, 1), RWSecret: "w", ROSecret: "r", OldRWSecrets: c.oldRW, OldROSecrets: c.oldRO, WrongSecret: func(string) {}})
		assert.Equal(t, c.everyone, g.Anonymous())
		for secret, want := range c.by {
			assert.Equal(t, want, g.Caller("", g.BySecret(secret)).Rights().Level(), secret)
		}
	}
}

// If this node has no secret but other members do, requests without one are refused.
func TestWithheldAccess(t *testing.T) {
	for _, c := range []struct {
		rw               string
		reading, writing bool
		everyone         access.Level
	}{
		{"", false, false, access.Admin},
		{"", false, true, access.Reader},
		{"", true, true, access.None},
		{"w", false, true, access.Reader},
		{"w", true, true, access.None},
	} {
		withheld := func() (reading, writing bool) { return c.reading, c.writing }
		v := viewOf(t, Config{Node: newTree(t, 10), RWSecret: c.rw, Withheld: withheld})
		assert.Equal(t, c.everyone, v.auth.Anonymous())
		assert.Equal(t, c.everyone == access.None, get(v, "/").Code == http.StatusUnauthorized)
		if c.rw != "" {
			assert.Equal(t, access.Admin, v.auth.Caller("", v.auth.BySecret("w")).Rights().Level())
		}
	}
}

func TestHigherAccessOfTwoSecretsCounts(t *testing.T) {
	g := newAuthenticator(Config{Node: newTree(t, 1), RWSecret: "w", ROSecret: "r"})
	for _, kind := range []string{"Bearer r", "Basic " + base64.StdEncoding.EncodeToString([]byte("any:r"))} {
		for shown, level := range map[string]access.Level{"r": access.Reader, "w": access.Admin} {
			r := httptest.NewRequest("GET", "/", nil)
			r.Header.Set("Authorization", kind)
			r.AddCookie(&http.Cookie{Name: cookieName(r), Value: newCookie(g.BySecret(shown), "", time.Now().Add(time.Hour))})
			assert.Equal(t, level, g.callerOf(r).Rights().Level(), kind)
		}
	}
}

func TestHostNames(t *testing.T) {
	tr := newTree(t, 10)
	v := viewOf(t, Config{Node: tr, Hosts: []string{"doozer.example", ""}, FullName: func() string { return "db1.example." }})
	for host, want := range map[string]int{
		"127.0.0.1:8000":       200,
		"[::1]:8000":           200,
		"192.168.1.2":          200,
		"localhost:8000":       200,
		"a.localhost:8000":     200,
		"doozer.example:8000":  200,
		"DOOZER.example":       200,
		"doozer.example.":      200,
		"LOCALHOST:8000":       200,
		"localhost.":           200,
		"db1.example:8000":     200,
		"":                     200, // HTTP/1.0, used by some monitors
		"db2.example":          http.StatusMisdirectedRequest,
		"evil.example:8000":    http.StatusMisdirectedRequest,
		"127.0.0.1.evil.test":  http.StatusMisdirectedRequest,
		"localhost.evil.test":  http.StatusMisdirectedRequest,
		"notlocalhost":         http.StatusMisdirectedRequest,
		"doozer.example.evil.": http.StatusMisdirectedRequest,
	} {
		w := get(v, "/", "Host", host)
		assert.Equal(t, want, w.Code, host)
		containsNot(t, w.Body.String(), "evil")
	}
	secret := viewOf(t, Config{Node: tr, RWSecret: "w", ROSecret: "r"})
	assert.Equal(t, http.StatusUnauthorized, get(secret, "/", "Host", "proxy.example").Code)
}

func TestWrongSecretsAreReported(t *testing.T) {
	var told []string
	v := viewOf(t, Config{Node: newTree(t, 10), RWSecret: "w", ROSecret: "r", WrongSecret: func(from string) { told = append(told, from) }})
	get(v, "/")
	get(v, "/", "Authorization", "Bearer r")
	assert.Equal(t, 0, len(told))
	get(v, "/", "Authorization", "Bearer x")
	request(v, "POST", "/_/signin", "secret=x", "Content-Type", "application/x-www-form-urlencoded")
	assert.Equal(t, 2, len(told))
	assert.NotEqual(t, "", told[0])
}

func TestHostname(t *testing.T) {
	for hostport, want := range map[string]string{"a:1": "a", "a": "a", "[::1]:80": "::1", "[::1]": "::1", "": ""} {
		assert.Equal(t, want, hostname(hostport))
	}
}
