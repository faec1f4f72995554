package cluster

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/need"
)

// secretWords are for nodes that ask for secrets. again N starts host N again, and waits until writes can go on and
// nothing is wrong, as the manual says; try SECRET N has host N take a write.
const secretWords = `
	sk() { echo "doozer:?ca=$(addr $2)&sk=$1"; }
	try() { doozer -timeout 5s -a "$(sk $1 $2)" nop 2>/dev/null; }
	fit() { try $1 $2 && doozer -a "$(sk $1 $2)" status; }
	again() {
		kill $(pid $2)
		ended $2
		launch $2
		serving $2
		DOOZER_URI="$(sk $1 $2)" eventually fit $1 $2
	}
`

// The secrets of a cluster change while clients write and browsers are signed in. Each host is restarted twice, in
// different orders. They contain a comma and a space.
func TestChangeSecretsHostByHost(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	for name, members := range map[string]bool{"members prove the secret for writing": false, "members have their own": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, Options{Hosts: 3, Flags: strings.Replace(testFlags, "-w false", "-w true", 1), Secret: "zebra, w"})
			set := func(form string) string {
				script := secretWords
				for variable, kind := range map[string]string{"RW": "w", "RO": "r", "PEER": "p"} {
					if kind != "p" || members {
						script += fmt.Sprintf("export DOOZER_%sSECRET='%s'\n", variable, strings.ReplaceAll(form, "%", kind))
					}
				}
				return script
			}
			const oldSK, newSK = "zebra%2C+w", "yak+w"
			c.sh(t, set("zebra, %")+`
				launch 1 2 3
				serving 1 2 3
				for n in 1 2 3; do DOOZER_URI="$(sk `+oldSK+` $n)" eventually fit `+oldSK+` $n; done`)
			before := c.work(t, 3)
			reader, writer := c.signIn(t, 1, "zebra, r"), c.signIn(t, 2, "zebra, w")

			c.sh(t, set("yak %--or--zebra, %")+`for n in 2 3 1; do again `+oldSK+` $n; done`)
			for n := 1; n <= 3; n++ {
				assert.Equal(t, http.StatusOK, c.page(t, reader, n))
				assert.Equal(t, http.StatusOK, c.page(t, writer, n))
			}
			before.progress(t)
			c.Secret = "yak w"
			after := c.work(t, 3)
			again := c.signIn(t, 3, "yak r")
			before.progress(t)
			before.end(t, 1, 2, 3)

			c.sh(t, set("yak %")+`for n in 3 1 2; do again `+newSK+` $n; done`)
			after.progress(t)
			after.end(t, 1, 2, 3)
			for n := 1; n <= 3; n++ {
				assert.Equal(t, http.StatusOK, c.page(t, again, n))
				assert.Equal(t, http.StatusUnauthorized, c.page(t, reader, n))
				assert.Equal(t, http.StatusUnauthorized, c.page(t, writer, n))
				for _, secret := range []string{"zebra, w", "zebra, r"} {
					_, err := client.DialConfig(patient(t), client.Config{Addrs: []string{c.Addr(n)}, Secret: &secret})
					assert.T(t, errors.Is(err, client.ErrPermission), err)
				}
			}
			for _, secret := range []string{"zebra", "yak"} {
				for n := 1; n <= 3; n++ {
					assert.T(t, !strings.Contains(c.Log(n), secret), "a secret is in the log")
				}
			}
		})
	}
}

// An operator gives the hosts another secret for reading, one after the other and without the old one. The data stays,
// writes go on, and every member names the hosts that differ as long as there are any.
func TestSecretForReadingIsReplacedAtOnce(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Options{Hosts: 3, Flags: testFlags, Secret: "w"})
	c.sh(t, secretWords+`
		export DOOZER_RWSECRET=w DOOZER_ROSECRET=old
		DOOZER_URI='doozer:?sk=w'
		launch 1 2 3
		serving 1 2 3
		for n in 1 2 3; do eventually fit w $n; done
		doozer -a "$(sk w 1)" set /kept -1 <<<kept`)
	w := c.work(t, 3)
	c.sh(t, secretWords+`
		export DOOZER_RWSECRET=w DOOZER_ROSECRET=new
		DOOZER_URI="$(sk w 1)"
		differs() { ! doozer -a "$(sk w $1)" status >$dir/said && grep "at $(addr $2) asks for another secret to read than this one" $dir/said; }
		kill $(pid 3)
		ended 3
		launch 3
		serving 3
		eventually try w 3
		logs 1 "at $(addr 3) asks for another secret to read than this one"
		logs 3 "at $(addr 1) asks for another secret to read than this one"
		eventually differs 1 3
		eventually differs 3 1
		for n in 2 1; do
			kill $(pid $n)
			ended $n
			launch $n
			serving $n
			DOOZER_URI="$(sk w $n)" eventually try w $n
		done
		for n in 1 2 3; do
			DOOZER_URI="$(sk w $n)" eventually fit w $n
			[ "$(doozer -a "$(sk new $n)" get /kept)" = kept ]
			! doozer -a "$(sk old $n)" get /kept 2>$dir/said
		done`)
	w.progress(t)
	w.end(t, 1, 2, 3)
}

// signIn signs in to the WebView of host n, and returns the session.
func (c *Cluster) signIn(t *testing.T, n int, secret string) *http.Cookie {
	t.Helper()
	form := strings.NewReader(url.Values{"secret": {secret}}.Encode())
	r, err := http.NewRequestWithContext(patient(t), http.MethodPost, c.webURL(n)+"_/signin", form)
	assert.Equal(t, nil, err)
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	answer, err := http.DefaultTransport.RoundTrip(r) // which follows nowhere
	assert.Equal(t, nil, err)
	answer.Body.Close()
	assert.Equal(t, http.StatusSeeOther, answer.StatusCode)
	return answer.Cookies()[0]
}

// page gets a page of host n in a session that may have been opened at another one, and returns the status.
func (c *Cluster) page(t *testing.T, session *http.Cookie, n int) (status int) {
	t.Helper()
	r, err := http.NewRequestWithContext(patient(t), http.MethodGet, c.webURL(n), nil)
	assert.Equal(t, nil, err)
	r.AddCookie(session)
	answer, err := http.DefaultTransport.RoundTrip(r)
	assert.Equal(t, nil, err)
	answer.Body.Close()
	return answer.StatusCode
}

func (c *Cluster) webURL(n int) string { return fmt.Sprintf("http://%s.%d:8000/", c.net, n) }
