package web

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/access"
)

func TestSignin(t *testing.T) {
	tr := newTree(t, 10)
	v := viewOf(t, Config{Node: tr, RWSecret: "w", ROSecret: "r", Name: "prod"})
	page := get(v, "/a/b?rev=3", "Accept", "text/html")
	assert.Equal(t, http.StatusUnauthorized, page.Code)
	assert.Equal(t, "", page.Header().Get("WWW-Authenticate"))
	contains(t, page.Body.String(), `name="next" value="/a/b?rev=3"`)
	contains(t, page.Body.String(), "prod")
	contains(t, page.Body.String(), "/_/a/"+v.assets.hash+"/style.css")
	containsNot(t, page.Body.String(), `name="write"`)
	toWrite := get(v, "/_/signin?next=/a")
	assert.Equal(t, http.StatusUnauthorized, toWrite.Code)
	contains(t, toWrite.Body.String(), `name="next" value="/a"`)
	contains(t, toWrite.Body.String(), `name="write"`)

	form := func(values ...string) *httptest.ResponseRecorder {
		f := url.Values{}
		for i := 0; i < len(values); i += 2 {
			f.Set(values[i], values[i+1])
		}
		return request(v, "POST", "/_/signin", f.Encode(), "Content-Type", "application/x-www-form-urlencoded")
	}
	wrong := form("secret", "x", "next", "/a")
	assert.Equal(t, http.StatusUnauthorized, wrong.Code)
	contains(t, wrong.Body.String(), "This cluster has no such token or secret.")
	assert.Equal(t, 0, len(wrong.Result().Cookies()))

	right := form("secret", "r", "next", "/a")
	assert.Equal(t, http.StatusSeeOther, right.Code)
	assert.Equal(t, "../a", right.Header().Get("Location")) // also below a path of a proxy
	cookie := right.Result().Cookies()[0]
	assert.T(t, cookie.HttpOnly)
	assert.Equal(t, http.SameSiteLaxMode, cookie.SameSite)
	assert.Equal(t, "/", cookie.Path)
	assert.Equal(t, false, cookie.Secure)
	signedIn := cookie.Name + "=" + cookie.Value
	assert.Equal(t, http.StatusOK, get(v, "/", "Cookie", signedIn).Code)
	assert.Equal(t, false, bootOf(t, get(v, "/", "Cookie", signedIn).Body.String()).MayWrite)

	assert.Equal(t, http.StatusUnauthorized, form("secret", "r", "write", "1").Code) // the secret for reading does not allow writing
	assert.Equal(t, http.StatusSeeOther, form("secret", "w", "write", "1").Code)
	assert.Equal(t, http.StatusUnauthorized, form("padding", strings.Repeat("x", maxSignin), "secret", "w").Code) // larger than any form

	// A session is valid at each process that accepts its secret.
	for _, c := range []struct {
		config Config
		want   int
	}{
		{Config{RWSecret: "w", ROSecret: "r"}, http.StatusOK},
		{Config{RWSecret: "w2", ROSecret: "r"}, http.StatusOK},
		{Config{RWSecret: "w", ROSecret: "r2", OldROSecrets: []string{"r"}}, http.StatusOK},
		{Config{RWSecret: "w", ROSecret: "r2"}, http.StatusUnauthorized},
	} {
		c.config.Node = tr
		assert.Equal(t, c.want, get(viewOf(t, c.config), "/", "Cookie", signedIn).Code)
	}
	out := request(v, "POST", "/_/signout", "")
	assert.T(t, out.Result().Cookies()[0].MaxAge < 0)
	assert.Equal(t, "../", out.Header().Get("Location"))
}

// A browser must not send a cookie from a TLS connection over a plain one.
func TestSessionCookieOfTLSIsSecure(t *testing.T) {
	v := viewOf(t, Config{Node: newTree(t, 10), RWSecret: "w"})
	r := httptest.NewRequest("POST", "https://127.0.0.1:8000/_/signin", strings.NewReader("secret=w"))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	w := httptest.NewRecorder()
	v.ServeHTTP(w, r)
	assert.T(t, w.Result().Cookies()[0].Secure)
}

func TestForgedSessions(t *testing.T) {
	g := newAuthenticator(Config{Node: newTree(t, 1), RWSecret: "w", ROSecret: "r"})
	now := time.Now()
	good := newCookie(g.BySecret("r"), "", now.Add(time.Hour))
	assert.Equal(t, access.Reader, g.Caller("", g.parseCookie(good, now).credential).Rights().Level())
	assert.Equal(t, access.None, g.Caller("", g.parseCookie(good, now.Add(2*time.Hour)).credential).Rights().Level())
	signature := good[strings.LastIndex(good, ".")+1:]
	for _, bad := range []string{"", ".", "9999999999.", "9999999999." + signature, good + "A", good[:len(good)-2]} {
		assert.Equal(t, access.None, g.Caller("", g.parseCookie(bad, now).credential).Rights().Level(), bad)
	}
}

func TestSigninRedirectsLocally(t *testing.T) {
	for next, want := range map[string]string{
		"/a?rev=3": "/a?rev=3", "": "/", "http://evil.example/": "/", "//evil.example": "/", `/\evil.example`: "/", "javascript:x": "/", "/\t/evil.example": "/",
	} {
		assert.Equal(t, want, localPath(next))
	}
}

func TestSigninSaysThatASecretMayNotWrite(t *testing.T) {
	v := viewOf(t, Config{Node: newTree(t, 10), Name: "local", RWSecret: "w", ROSecret: "r"})
	page := request(v, "POST", "/_/signin", "secret=r&write=1", "Content-Type", "application/x-www-form-urlencoded").Body.String()
	for _, part := range []string{"has no right to write", "<h1><img", "doozerd</h1>", "Cluster <b>local</b>"} {
		contains(t, page, part)
	}
}
