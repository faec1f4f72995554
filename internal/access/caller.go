package access

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// A Caller is a client with what it has proved. Any goroutine may use it.
type Caller struct {
	authority   *Authority
	addr        string
	level       Level
	user, proof string // as in Credential
	wrong       string // likewise
	client      uint64 // see WithID

	last atomic.Pointer[Rights]
}

// Caller returns the client at an address. It has the highest level of the credentials, and is the last user among them.
func (a *Authority) Caller(addr string, credentials ...Credential) *Caller {
	c := &Caller{authority: a, addr: addr}
	for _, shown := range credentials {
		c.wrong = cmp.Or(shown.wrong, c.wrong)
		if c.level = max(c.level, shown.level); shown.user != "" {
			c.user, c.proof = shown.user, shown.proof
		}
	}
	return c
}

// With returns the same client after it has shown a further credential.
func (c *Caller) With(shown Credential) *Caller {
	next := c.authority.Caller(c.addr, Credential{level: c.level, user: c.user, proof: c.proof}, shown)
	next.client = c.client
	return next
}

// WithID returns the same client after it has told its id. So it uses tickets, as soon as the node takes them.
func (c *Caller) WithID(id uint64) *Caller {
	return &Caller{authority: c.authority, addr: c.addr, level: c.level, user: c.user, proof: c.proof, wrong: c.wrong, client: id}
}

// HasID reports whether the client has told its id.
func (c *Caller) HasID() bool { return c.client != 0 }

// ClaimsUser reports whether c has shown a token or a certificate, whether or not its user exists at this node.
func (c *Caller) ClaimsUser() bool { return c.user != "" }

// Rights returns what c may do according to the newest tree. The result is the same pointer while that does not change.
func (c *Caller) Rights() *Rights {
	level, last := max(c.level, c.authority.Anonymous()), c.last.Load()
	var user *account
	switch {
	case c.user == "":
	case last != nil && last.user != nil && !last.hasExpired() && last.user.isCurrent(c.authority.config.Store.Snapshot()):
		user = last.user
	default:
		if user = c.authority.account(c.user); user != nil && !c.isAccepted(user) {
			user = nil
		}
	}
	var client uint64
	if c.client != 0 && c.authority.config.TakesTickets() {
		client = c.client
	}
	if last == nil || last.bySecret != level || last.user != user || last.envelope.Author.Client != client {
		last = c.newRights(level, user)
		last.envelope.Author.Client = client
		c.last.Store(last)
	}
	return last
}

func (c *Caller) isAccepted(u *account) bool {
	if c.proof == byCertificate {
		return u.Certificate || u.Password != "" // only etcd's clients set passwords, and etcd takes a certificate instead
	}
	return c.proof == u.proof() || u.HasOldToken() && c.proof == u.oldProof()
}

func (r *Rights) hasExpired() bool { return !r.expires.IsZero() && !time.Now().Before(r.expires) }

func (c *Caller) newRights(level Level, user *account) *Rights {
	r := &Rights{authority: c.authority, level: level, bySecret: level, user: user}
	if user != nil && user.IsAdmin() {
		r.level = Admin
	}
	if user != nil && c.proof != byCertificate && c.proof != user.proof() {
		r.expires = user.OldUntil
	}
	switch author := &r.envelope.Author; {
	case c.level == Admin:
		*author = store.Author{User: AdminName, Addr: c.addr}
	case user != nil:
		*author = store.Author{User: user.Name, Addr: c.addr}
	default:
		author.Addr = c.addr
	}
	if level < Admin && user != nil {
		r.envelope.Permit = user.permit
	}
	return r
}

var accessFiles = store.MustParseGlob(ctl.AccessDir + "/**")

// OnLoss calls lost each time that the user of c loses a right, counted from the rights that it had. lost may run on the
// goroutine that writes the store, so it must not block. The caller calls stop at the end.
func (c *Caller) OnLoss(had *Rights, lost func()) (stop func()) {
	if c.user == "" {
		return func() {}
	}
	w := &lossWatch{caller: c, had: had, lost: lost}
	w.check(true)
	return w.stop
}

// While returns a context that ends with the cause [ErrDenied] when the user of c loses one of the rights that it had,
// unless the remaining ones are enough. isEnough must not block.
func (c *Caller) While(ctx context.Context, had *Rights, isEnough func(*Rights) bool) (context.Context, context.CancelFunc) {
	if c.user == "" {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	stop := c.OnLoss(had, func() {
		if !isEnough(c.Rights()) {
			cancel(ErrDenied)
		}
	})
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

type lossWatch struct {
	caller *Caller
	lost   func()

	mu      sync.Mutex
	had     *Rights
	watcher *store.Watcher
	expiry  *time.Timer // nil unless the client has shown an old token
	stopped bool
}

// check compares the rights. It first registers the watch if that is new, or if the store has ended it.
func (w *lossWatch) check(register bool) {
	w.mu.Lock()
	if w.stopped {
		w.mu.Unlock()
		return
	}
	if register {
		w.watcher, _ = w.caller.authority.config.Store.Watch(accessFiles, 0, func(_ []store.Event, err error) { w.check(err != nil) })
	}
	had, now := w.had, w.caller.Rights()
	w.had = now
	if w.stopTimer(); !now.expires.IsZero() {
		w.expiry = time.AfterFunc(time.Until(now.expires), func() { w.check(false) })
	}
	w.mu.Unlock()
	if now.HasLost(had) {
		w.lost()
	}
}

func (w *lossWatch) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopped = true
	w.watcher.Cancel()
	w.stopTimer()
}

func (w *lossWatch) stopTimer() {
	if w.expiry != nil {
		w.expiry.Stop()
		w.expiry = nil
	}
}
