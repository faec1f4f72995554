package e2e

import (
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

// A script passes an empty variable as the secret. The node must run without a secret, and report that in its log and
// status.
func TestEmptySecretIsReported(t *testing.T) {
	for _, c := range []struct{ env, told string }{
		{"DOOZER_RWSECRET=", "DOOZER_RWSECRET is set but empty: everybody may write"},
		{"DOOZER_PEERSECRET=", "DOOZER_PEERSECRET is set but empty: every process can become a member"},
		{"DOOZER_RW_SECRET=w", `"DOOZER_RW_SECRET" is no variable of doozerd`},
	} {
		t.Run(c.env, func(t *testing.T) {
			n := startWith(t, Options{Flags: []string{"-w", "127.0.0.1:0"}, Env: []string{c.env}})
			assert.Equal(t, "rev=9", call(t, dial(t, n.Addr), "SET path=/a rev=0"))
			assert.T(t, strings.Contains(unquoted(n.Stderr()), c.told), n.Stderr())
			status, err := statusOf(t, n, "")
			assert.Equal(t, nil, err) // nothing is wrong: it may be meant
			assert.T(t, strings.Contains(status, c.told), status)
			_, status = fetch(n.Web + "_/status")
			assert.T(t, strings.Contains(unquoted(status), c.told), status)
		})
	}
}

// One host was started without the secret for reading, or with that of the members only. It is a member, and must not
// let clients do what other members refuse. Each member says how to correct that.
func TestMemberWithoutSecretsGrantsNothing(t *testing.T) {
	const denied = `err=OTHER detail="permission denied"`
	for _, c := range []struct {
		name string
		env  []string
		told string
	}{
		{"reading", []string{"DOOZER_RWSECRET=rw", "DOOZER_PEERSECRET=p"}, "a secret to read, and this one does not: start this one again with the same DOOZER_ROSECRET"},
		{"both", []string{"DOOZER_PEERSECRET=p"}, "a secret to write, and this one does not: start this one again with the same DOOZER_RWSECRET"},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := startWith(t, Options{Env: append(secrets("rw", "ro"), "DOOZER_PEERSECRET=p")})
			o := startWith(t, Options{Flags: []string{"-a", n.Addr}, Env: c.env})
			stranger := dial(t, o.Addr)
			for _, request := range []string{"GET path=/ctl/name", "WAIT path=/** rev=1", "ACCESS", "SET path=/a rev=-1", "NOP"} {
				assert.Equal(t, denied, call(t, stranger, "%s", request))
			}
			registered(t, n, o, true)
			status, err := statusOf(t, n, "rw")
			assert.NotEqual(t, nil, err)
			assert.T(t, strings.Contains(status, "member "+o.ID+" at "+o.Addr+" asks for no secret to read, and this one does: start it again with the same DOOZER_ROSECRET"), status)
			assert.T(t, strings.Contains(o.Stderr(), c.told), o.Stderr())
		})
	}
}

// unquoted is JSON as it reads.
func unquoted(text string) string { return strings.ReplaceAll(text, `\"`, `"`) }

// statusOf returns what doozer status prints of n, and how it ends.
func statusOf(t *testing.T, n *Node, secret string) (string, error) {
	out, err := doozer(t, n, "-a", "doozer:?ca="+n.Addr+"&sk="+secret, "status").Output()
	return string(out), err
}

// Signing out at an observer must end the session at all members, although the observer takes no writes.
func TestSignOutAtObserver(t *testing.T) {
	voter := startWith(t, Options{Flags: []string{"-w", "127.0.0.1:0"}, Env: secrets("rw", "ro")})
	observer := startWith(t, Options{Flags: []string{"-w", "127.0.0.1:0", "-a", voter.Addr}, Env: secrets("rw", "ro")})
	browser := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	do := func(method string, n *Node, path, session string) *http.Response {
		r, err := http.NewRequestWithContext(t.Context(), method, strings.TrimSuffix(n.Web, "/")+path, nil)
		assert.Equal(t, nil, err)
		r.AddCookie(&http.Cookie{Name: "doozer-" + r.URL.Port(), Value: session})
		answer, err := browser.Do(r)
		assert.Equal(t, nil, err)
		t.Cleanup(func() { answer.Body.Close() })
		return answer
	}
	signedIn, err := browser.PostForm(observer.Web+"_/signin", url.Values{"secret": {"ro"}})
	assert.Equal(t, nil, err)
	signedIn.Body.Close()
	session := signedIn.Cookies()[0].Value
	stream := do("GET", voter, "/events", session)
	assert.Equal(t, http.StatusOK, stream.StatusCode)
	assert.Equal(t, http.StatusSeeOther, do("POST", observer, "/_/signout", session).StatusCode)
	for _, n := range []*Node{observer, voter} {
		assert.Equal(t, http.StatusUnauthorized, do("GET", n, "/", session).StatusCode)
	}
	_, err = io.Copy(io.Discard, stream.Body)
	assert.Equal(t, nil, err)
}
