package web

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/access"
)

// sessionLength is how long a browser stays signed in.
const sessionLength = 7 * 24 * time.Hour

// A session is what the cookie of a signed-in browser says. The cookie holds all of it, so nodes
// store no sessions:
//
//	EXPIRY.RANDOM.SIGNATURE
//
// EXPIRY is in seconds since 1970, and SIGNATURE is made with the key of the secret that the reader
// has given. For a user, RANDOM ends with a tilde and its name.
// The zero session grants nothing.
type session struct {
	id      string
	expires int64 // in seconds since 1970

	credential access.Credential
}

func (s session) isValid() bool { return !s.credential.IsZero() }

// cookiePurpose derives the key of cookies from a secret. So a session survives a restart, is valid at every member, and
// ends when the secret is no longer accepted.
const cookiePurpose = "doozerd web session"

// newCookie returns the cookie of a new session, or of the one that has the id.
func newCookie(c access.Credential, id string, end time.Time) (cookie string) {
	text := strconv.FormatInt(end.Unix(), 10) + "." + id + rand.Text()[len(id):]
	if hint := c.Hint(); hint != "" {
		text += "~" + hint
	}
	return text + "." + sign(c.Key(cookiePurpose), text)
}

func sign(key []byte, text string) string {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(text))
	return base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
}

// sessionIDLength is the length of a session's id: the first bytes of its cookie after the expiry.
const sessionIDLength = 16

// parseCookie returns the session of a cookie, also if its reader has signed out. It is the zero
// session if the cookie is invalid or has expired.
func (g *authenticator) parseCookie(cookie string, now time.Time) session {
	text, signature := cookie[:max(0, strings.LastIndexByte(cookie, '.'))], cookie[strings.LastIndexByte(cookie, '.')+1:]
	_, hint, _ := strings.Cut(text, "~")
	found := session{credential: g.ByKey(hint, cookiePurpose, func(key []byte) bool { return hmac.Equal([]byte(signature), []byte(sign(key, text))) })}
	end, rest, _ := strings.Cut(cookie, ".")
	found.expires, _ = strconv.ParseInt(end, 10, 64)
	if !found.isValid() || now.Unix() >= found.expires {
		return session{}
	}
	found.id = rest[:min(len(rest), sessionIDLength)]
	return found
}

// sessionOf returns the session of r, or the zero session.
func (g *authenticator) sessionOf(r *http.Request) session {
	cookie, err := r.Cookie(cookieName(r))
	if err != nil {
		return session{}
	}
	s := g.parseCookie(cookie.Value, time.Now())
	if s.isValid() && g.isRevoked(s) {
		return session{}
	}
	return s
}

// cookieName contains the port, because browsers send all cookies of a host to each of its ports.
func cookieName(r *http.Request) string {
	_, port, _ := net.SplitHostPort(r.Host)
	return "doozer-" + port
}

// These follow [cookieName] in the names of the [signoutCookie], and of the cookie that cancels it.
const (
	signoutSuffix     = "-signout"
	signoutDoneSuffix = "-signout-done"
)

// signoutCookie returns the cookie that a page sets when its reader signs out. The node may be down then, and a script
// cannot delete the cookie of the session. The id of the page's session tells one sign-out from the next.
func signoutCookie(r *http.Request, id string) *http.Cookie {
	return &http.Cookie{
		Name: cookieName(r) + signoutSuffix, Value: id, Path: "/", MaxAge: int(sessionLength.Seconds()), SameSite: http.SameSiteLaxMode,
	}
}

// hasSignoutCookie reports whether the reader has signed out since the last sign-in.
func hasSignoutCookie(r *http.Request) bool {
	signout, err := r.Cookie(cookieName(r) + signoutSuffix)
	if err != nil {
		return false
	}
	done, err := r.Cookie(cookieName(r) + signoutDoneSuffix)
	return err != nil || done.Value != signout.Value
}

// setSession sets the session cookie, or deletes it if length is negative. It deletes the [signoutCookie] of the former session.
func setSession(w http.ResponseWriter, r *http.Request, cookie string, length time.Duration) {
	http.SetCookie(w, &http.Cookie{
		Name: cookieName(r), Value: cookie, Path: "/", MaxAge: int(length.Seconds()),
		HttpOnly: true, Secure: r.TLS != nil, SameSite: http.SameSiteLaxMode,
	})
	signout, err := r.Cookie(cookieName(r) + signoutSuffix)
	if err != nil {
		return
	}
	obsolete := signoutCookie(r, "")
	obsolete.MaxAge = -1
	http.SetCookie(w, obsolete)
	if length > 0 { // the deletion misses if a proxy changes the paths of cookies, and the new session would end at once
		done := signoutCookie(r, signout.Value)
		done.Name = cookieName(r) + signoutDoneSuffix
		http.SetCookie(w, done)
	}
}

// beginSession signs a browser in. No open tab may continue with a session that a later sign-out would miss. So the
// session of another reader ends, and the same reader keeps the id of its session, and with that its drafts.
func (v *View) beginSession(w http.ResponseWriter, r *http.Request, shown access.Credential) {
	former := v.auth.sessionOf(r)
	had, has := v.auth.Caller(r.RemoteAddr, former.credential).Rights(), v.auth.Caller(r.RemoteAddr, shown).Rights()
	id := former.id
	if had.User() != has.User() || had.Level() != has.Level() {
		v.signOutOf(r)
		id = ""
	}
	setSession(w, r, newCookie(shown, id, time.Now().Add(sessionLength)), sessionLength)
}

// signOutOf ends the session of r, if it has one, in every browser tab and for every copy of its cookie.
func (v *View) signOutOf(r *http.Request) {
	if s := v.auth.sessionOf(r); s.isValid() {
		v.signouts.signOut(r.Context(), s)
	}
}

// finishSignout ends a session whose reader has signed out while the node did not answer.
func (v *View) finishSignout(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if hasSignoutCookie(r) {
			v.signOutOf(r)
		}
		next.ServeHTTP(w, r)
	})
}

func (v *View) signout(w http.ResponseWriter, r *http.Request) {
	v.signOutOf(r)
	setSession(w, r, "", -time.Second)
	redirect(w, r, "/")
}

// whileSignedIn returns a context that ends with the request, with its session, or when its user loses a right and the
// rest is not enough.
func (v *View) whileSignedIn(r *http.Request, isEnough func(*access.Rights) bool) (context.Context, context.CancelFunc) {
	ctx, release := v.caller.While(r.Context(), v.rights, isEnough)
	s := v.auth.sessionOf(r)
	if !s.isValid() {
		return ctx, release
	}
	ctx, cancel := context.WithDeadline(ctx, time.Unix(s.expires, 0))
	stop := v.signouts.cancelOnSignout(s, cancel)
	return ctx, func() {
		stop()
		cancel()
		release()
	}
}
