package web

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/store"
)

func signIn(t *testing.T, v *View, secret string, headers ...string) (cookie string) {
	t.Helper()
	w := request(v, "POST", "/_/signin", "secret="+secret, append(headers, "Content-Type", "application/x-www-form-urlencoded")...)
	assert.Equal(t, http.StatusSeeOther, w.Code)
	c := w.Result().Cookies()[0]
	return c.Name + "=" + c.Value
}

// Signing out ends the streams of all tabs, at every member, and makes copies of the cookie invalid. Other sessions with the
// same secret continue.
func TestSignoutEndsSessionAtAllMembers(t *testing.T) {
	tr := newTree(t, 10)
	config := Config{Node: tr, RWSecret: "w", ROSecret: "r", Request: tr.apply}
	here, there := viewOf(t, config), viewOf(t, config)
	mine, other := signIn(t, here, "r"), signIn(t, here, "r")
	tabs := []io.Reader{openPageStream(t, here, 0, "Cookie", mine), openPageStream(t, there, 0, "Cookie", mine)}
	otherTab := openPageStream(t, there, 0, "Cookie", other)

	out := request(here, "POST", "/_/signout", "", "Cookie", mine)
	assert.Equal(t, http.StatusSeeOther, out.Code)
	assert.T(t, out.Result().Cookies()[0].MaxAge < 0)
	for _, v := range []*View{here, there} {
		assert.Equal(t, http.StatusUnauthorized, get(v, "/", "Cookie", mine).Code)
		assert.Equal(t, http.StatusOK, get(v, "/", "Cookie", other).Code)
	}
	for _, tab := range tabs {
		_, err := io.Copy(io.Discard, tab)
		assert.Equal(t, nil, err) // the stream has ended
	}
	tr.set("/x", "")
	for next(t, otherTab).event != "frame" {
	}
	assert.Equal(t, http.StatusUnauthorized, get(viewOf(t, config), "/", "Cookie", mine).Code) // also at a node that starts later
}

func TestNewSignInLeavesNoSessionBehind(t *testing.T) {
	tr := newTree(t, 10)
	v := viewOf(t, Config{Node: tr, RWSecret: "w", ROSecret: "r", Request: tr.apply})
	status := func(cookie string) int { return get(v, "/", "Cookie", cookie).Code }
	reading := signIn(t, v, "r")
	writing := signIn(t, v, "w", "Cookie", reading)
	assert.Equal(t, http.StatusUnauthorized, status(reading))

	again := signIn(t, v, "w", "Cookie", writing)
	assert.Equal(t, http.StatusOK, status(writing), "the tabs of the same reader continue")
	request(v, "POST", "/_/signout", "", "Cookie", again)
	assert.Equal(t, []int{http.StatusUnauthorized, http.StatusUnauthorized}, []int{status(writing), status(again)})
}

func TestSignoutWhileTheNodeWasDownEndsTheSession(t *testing.T) {
	tr := newTree(t, 10)
	v := viewOf(t, Config{Node: tr, RWSecret: "w", ROSecret: "r", Request: tr.apply})
	session := signIn(t, v, "r")
	mark, _, _ := strings.Cut(bootOf(t, get(v, "/", "Cookie", session).Body.String()).SignoutCookie, ";")
	assert.Equal(t, http.StatusUnauthorized, get(v, "/_/raw?path=/a", "Cookie", session+"; "+mark).Code)
	assert.Equal(t, http.StatusUnauthorized, get(v, "/", "Cookie", session).Code)

	set := request(v, "POST", "/_/signin", "secret=r", "Content-Type", "application/x-www-form-urlencoded", "Cookie", mark).Result().Cookies()
	assert.T(t, strings.HasPrefix(mark, set[1].Name+"=") && set[1].MaxAge < 0, set)
}

// Such a proxy does not see the cookie that a script sets, so the node's deletion of that cookie has another path.
func TestSignInFollowsSignoutBehindAProxyThatChangesCookiePaths(t *testing.T) {
	tr := newTree(t, 10)
	v := viewOf(t, Config{Node: tr, RWSecret: "w", ROSecret: "r", Request: tr.apply})
	mark := ""
	for range 3 {
		var kept []string
		for _, c := range request(v, "POST", "/_/signin", "secret=r", "Content-Type", "application/x-www-form-urlencoded", "Cookie", mark).Result().Cookies() {
			if c.MaxAge > 0 {
				kept = append(kept, c.Name+"="+c.Value+"; ")
			}
		}
		cookies := strings.Join(kept, "")
		page := get(v, "/", "Cookie", cookies+mark)
		assert.Equal(t, http.StatusOK, page.Code)

		mark, _, _ = strings.Cut(bootOf(t, page.Body.String()).SignoutCookie, ";")
		assert.Equal(t, http.StatusUnauthorized, get(v, "/", "Cookie", cookies+mark).Code)
	}
}

func TestSignInIgnoresBlanksThatAreNoPartOfTheSecret(t *testing.T) {
	v := viewOf(t, Config{Node: newTree(t, 10), RWSecret: "w ", ROSecret: "r"})
	for typed, who := range map[string]string{"+r+": "read-only", "w+": "admin"} {
		assert.Equal(t, who, bootOf(t, get(v, "/", "Cookie", signIn(t, v, typed)).Body.String()).Who)
	}
}

// Without a majority, signing out ends the session at this node at once, and at the others when the cluster has written it.
func TestSignoutWithoutMajority(t *testing.T) {
	tr := newTree(t, 10)
	requests := make(chan store.Mutation, 100)
	config := Config{Node: tr, RWSecret: "w", ROSecret: "r", Request: func(m store.Mutation) { requests <- m }}
	here, there := viewOf(t, config), viewOf(t, config)
	cookie := signIn(t, here, "w")
	request(here, "POST", "/_/signout", "", "Cookie", cookie)
	assert.Equal(t, http.StatusUnauthorized, get(here, "/", "Cookie", cookie).Code)
	assert.Equal(t, http.StatusOK, get(there, "/", "Cookie", cookie).Code)
	<-requests
	tr.apply(<-requests) // the view repeats the request
	assert.Equal(t, http.StatusUnauthorized, get(there, "/", "Cookie", cookie).Code)
	assert.Equal(t, http.StatusUnauthorized, get(here, "/", "Cookie", cookie).Code)
}

// Cookies of the first release stay valid, and can be signed out.
func TestSessionsOfTheFirstRelease(t *testing.T) {
	tr := newTree(t, 10)
	v := viewOf(t, Config{Node: tr, RWSecret: "w", ROSecret: "r", Request: tr.apply})
	end := fmt.Sprint(time.Now().Add(time.Hour).Unix())
	cookie := "doozer-8000=" + end + "." + sign(v.auth.BySecret("r").Key("doozerd web session"), end)
	assert.Equal(t, http.StatusOK, get(v, "/", "Cookie", cookie).Code)
	request(v, "POST", "/_/signout", "", "Cookie", cookie)
	assert.Equal(t, http.StatusUnauthorized, get(v, "/", "Cookie", cookie).Code)
}

// However many sessions are signed out, the file stays small, and all of them stay signed out.
func TestManySignouts(t *testing.T) {
	const now = 1e9
	all, named := []session{}, sessionSet{}
	for i := int64(0); i < 3*maxSignouts; {
		added := sessionSet{}
		for range 50 {
			s := session{id: fmt.Sprint(i), expires: now + 1 + i*7919%(3*maxSignouts)}
			all, added[s.id] = append(all, s), s.expires
			i++
		}
		named = parseSessions(string(named.merge(added, now).marshal()))
		assert.T(t, len(named) <= maxSignouts)
	}
	for _, s := range all {
		assert.T(t, named.contains(s), s)
	}
	assert.Equal(t, false, named.contains(session{id: "new", expires: now + 3*maxSignouts + 1}))
	later := named.merge(nil, now+3*maxSignouts)
	assert.Equal(t, 0, len(later))
}

// Clients may write anything into the file.
func TestMalformedSignoutFile(t *testing.T) {
	named := parseSessions(strings.Join([]string{"", "x", "1e9 a", " ", "5 a b", "-1 *", "99999999999999999999 *", "\x00 *", "7"}, "\n"))
	assert.Equal(t, false, named.contains(session{id: "c", expires: 1}))
	assert.Equal(t, true, named.contains(session{id: "a b", expires: 1}))
}
