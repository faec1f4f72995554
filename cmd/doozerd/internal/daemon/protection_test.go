package daemon

import (
	"errors"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/wire"
)

func TestUsersStayProtectedAfterARestartWithoutSecrets(t *testing.T) {
	t.Parallel()
	c := durableConfig(t)
	dial := func(addr, secret string) *client.Client {
		config := client.Config{Addrs: []string{addr}}
		if secret != "" {
			config.Secret = &secret
		}
		cl, err := client.DialConfig(t.Context(), config)
		assert.Equal(t, nil, err)
		return cl
	}
	// run starts the node with these secrets. It returns what a client without one may do, and the status.
	run := func(rw, ro string, use func(addr string)) (rights, status string) {
		c.RWSecret, c.ROSecret = rw, ro
		c.Name = withDaemon(t, c, func(cl *client.Client) {
			if _, _, err := cl.Get(t.Context(), "/a", client.Now); !errors.Is(err, client.ErrPermission) {
				rights += "r"
			}
			if _, err := cl.Set(t.Context(), "/a", client.Clobber, nil); !errors.Is(err, client.ErrPermission) {
				rights += "w"
			}
			text, _ := cl.Status(t.Context())
			status = string(text)
			if use != nil {
				use(c.Name)
			}
		})
		return rights, status
	}
	awaitRecord := func(want string) func(string) {
		return func(addr string) {
			cl := dial(addr, "rw")
			defer cl.Close()
			for ev, err := range cl.WatchState(t.Context(), access.ProtectionPath) {
				assert.Equal(t, nil, err)
				if ev.Path != "" && string(ev.Body) == want {
					return
				}
			}
		}
	}
	run("", "", nil)
	run("rw", "ro", func(addr string) {
		cl := dial(addr, "rw")
		defer cl.Close()
		u := access.User{Name: "team", Rules: []access.Rule{{Path: "/team", Read: true}}}
		u.NewToken()
		_, err := cl.Set(t.Context(), wire.UsersPath, client.Missing, u.Marshal())
		assert.Equal(t, nil, err)
		awaitRecord("read write")(addr)
	})
	rights, status := run("", "", nil)
	assert.Equal(t, "", rights)
	assert.T(t, strings.Contains(status, "without DOOZER_RWSECRET and DOOZER_ROSECRET"), status)
	rights, _ = run("rw", "", nil)
	assert.Equal(t, "", rights)

	run("rw", "ro"+OrNone, awaitRecord("write")) // secrets are given up on purpose
	rights, _ = run("", "", nil)
	assert.Equal(t, "r", rights)
	run("rw"+OrNone, "", awaitRecord("none"))
	rights, _ = run("", "", nil)
	assert.Equal(t, "rw", rights)
}
