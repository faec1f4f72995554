package web

import (
	"context"
	"net/http"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/store"
)

// A handler serves a request of a client that may read something. It gets a copy of the view for this client:
//
//   - history has only what the client may read, in every version and every event;
//   - config.Writer refuses what the client may not write, and adds the author to the rest;
//   - a tree from anywhere else must pass through history.View.
//
// So a handler needs no check of its own, and must not use config.Node.Store.
type handler func(*View, http.ResponseWriter, *http.Request)

type callerKey struct{}

// serve returns h as a handler behind requireRead.
func (v *View) serve(h handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		h(v.as(r.Context().Value(callerKey{}).(*access.Caller)), w, r)
	}
}

// as returns the view of a client.
func (v *View) as(c *access.Caller) *View {
	own := *v
	own.caller, own.rights, own.history = c, c.Rights(), history{c.DataTree()}
	if v.config.Writer != nil {
		own.config.Writer = checkedWriter{v.config.Writer, c}
	}
	return &own
}

// wholeNode returns a handler for what describes the whole node. Users do not get it.
func wholeNode(h http.Handler) handler {
	return func(v *View, w http.ResponseWriter, r *http.Request) {
		if v.rights.Level() < access.Reader {
			http.Error(w, "this needs a secret of the cluster, and not the token of a user", http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, r)
	}
}

// A checkedWriter writes for one client. Its refusals have a method Forbidden.
type checkedWriter struct {
	node   Writer
	caller *access.Caller
}

// A forbiddenError is a change that this node never makes.
type forbiddenError string

func (e forbiddenError) Error() string { return string(e) }

// Forbidden returns true.
func (forbiddenError) Forbidden() bool { return true }

// Propose proposes m if the client may.
func (w checkedWriter) Propose(ctx context.Context, m store.Mutation, done func(store.Event, error)) error {
	rights := w.caller.Rights()
	if err := rights.Check(ctx, store.Change{Op: m.Op, Path: m.Path, Session: m.Session}); err != nil {
		return err
	}
	return w.node.Propose(rights.Context(ctx), m, done)
}

// Transact proposes t if the client may.
func (w checkedWriter) Transact(ctx context.Context, t store.Transaction, done func(store.Event, error)) error {
	node, ok := w.node.(transactor)
	if !ok {
		return forbiddenError("this node changes only one file at a time")
	}
	rights := w.caller.Rights()
	if err := rights.Check(ctx, t...); err != nil {
		return err
	}
	return node.Transact(rights.Context(ctx), t, done)
}

// EndSession ends a session if the client may.
func (w checkedWriter) EndSession(id string, done func(error)) {
	rights := w.caller.Rights()
	if err := rights.CheckSession(context.Background(), id); err != nil {
		done(err)
		return
	}
	if node, ok := w.node.(sessionEnder); ok {
		rights.EndSession(node, id, done)
	} else {
		done(store.ErrNoSession)
	}
}
