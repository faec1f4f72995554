package access

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/store"
)

// A signInDesk is an authority that counts its slow checks of passwords.
type signInDesk struct {
	*Authority
	t      *testing.T
	hashes int
}

func newSignInDesk(t *testing.T) *signInDesk {
	d := &signInDesk{Authority: New(Config{Store: store.New(10), RWSecret: "rw"}), t: t}
	d.hasPassword = func(u *User, password string) bool {
		d.hashes++
		return u.HasPassword(password)
	}
	return d
}

func (d *signInDesk) apply(op store.Op, name string, body []byte) {
	m := store.Mutation{Op: op, Path: UserPath(name), Guard: store.Clobber, Body: body}
	assert.Equal(d.t, nil, d.config.Store.Apply(m.Append(nil)).Err)
}

func (d *signInDesk) setPassword(name, password string) {
	u := User{Name: name}
	assert.Equal(d.t, nil, u.SetPassword(password))
	d.apply(store.Set, name, u.Marshal())
}

func (d *signInDesk) accepts(name, password string) bool {
	c, err := d.ByPassword(d.t.Context(), name, password)
	return err == nil && !c.IsZero()
}

func TestRightPasswordIsHashedOnce(t *testing.T) {
	d := newSignInDesk(t)
	d.setPassword("app", "right")
	var clients sync.WaitGroup
	for range 120 {
		clients.Go(func() {
			if !d.accepts("app", "right") {
				t.Error("the right password is refused")
			}
		})
	}
	clients.Wait()
	assert.Equal(t, 1, d.hashes)
}

func TestWrongPasswordsStaySlow(t *testing.T) {
	d := newSignInDesk(t)
	d.setPassword("app", "right")
	d.setPassword("other", "another")
	assert.T(t, !d.accepts("app", ""))
	assert.T(t, d.accepts("app", "right"))
	for range 2 {
		assert.T(t, !d.accepts("app", "wrong"))
	}
	assert.T(t, !d.accepts("other", "right"))
	assert.Equal(t, 5, d.hashes)
	assert.T(t, d.accepts("app", "right"))
	assert.Equal(t, 5, d.hashes)
}

func TestChangedPasswordOrDeletedUserCountsAtOnce(t *testing.T) {
	d := newSignInDesk(t)
	d.setPassword("app", "first")
	assert.T(t, d.accepts("app", "first"))
	d.setPassword("app", "second")
	assert.Equal(t, []bool{false, true}, []bool{d.accepts("app", "first"), d.accepts("app", "second")})
	d.apply(store.Del, "app", nil)
	assert.T(t, !d.accepts("app", "second"))
}

// Otherwise a client could try passwords at the speed of the network, and give up on each that is not accepted at once.
func TestRememberedPasswordWaitsForItsTurn(t *testing.T) {
	d := newSignInDesk(t)
	d.setPassword("app", "right")
	assert.T(t, d.accepts("app", "right"))
	d.hashing <- struct{}{}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	c, err := d.ByPassword(ctx, "app", "right")
	assert.T(t, c.IsZero())
	assert.Equal(t, context.Canceled, err)
}

func TestNoPlainPasswordIsRemembered(t *testing.T) {
	d := newSignInDesk(t)
	for _, name := range []string{"app", "other"} {
		d.setPassword(name, "plain-text")
		assert.T(t, d.accepts(name, "plain-text"))
	}
	app, other := d.account(UserPath("app")), d.account(UserPath("other"))
	assert.T(t, !strings.Contains(fmt.Sprintf("%+v", app), "plain-text"))
	assert.NotEqual(t, app.accepted, other.accepted)
}

func TestRememberedPasswordsAreLimited(t *testing.T) {
	d := newSignInDesk(t)
	d.hasPassword = func(*User, string) bool { return true }
	for i := range maxAccounts + 10 {
		u := User{Name: fmt.Sprint("app", i), Password: "salt hash"}
		d.apply(store.Set, u.Name, u.Marshal())
		assert.T(t, d.accepts(u.Name, "any"))
	}
	remembered := 0
	for range d.accounts.byPath.Range {
		remembered++
	}
	assert.T(t, remembered <= maxAccounts, remembered)
}
