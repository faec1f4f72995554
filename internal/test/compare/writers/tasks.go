package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/ha/doozerd/internal/test/compare/writers/verdict"
)

// A writer makes one request after the other, and records the answers.
type writer struct {
	store    store
	conn     connection // nil for the writer that runs commands
	name     string
	requests []verdict.Request
}

// A task gets a tag that no other one has, which makes its changes unique.
type task func(w *writer, tag string)

var (
	clientTasks  = []task{race, create, putAndDelete, race, create, putAndDelete, lockAndUnlock}
	commandTasks = []task{runCommand}
)

// sharedFiles is the number of files for which writers race.
const sharedFiles = 4

// errNoServer is wrapped by the error of a command that could not connect, and so has sent nothing.
var errNoServer = errors.New("the command has reached no server")

func (w *writer) repeat(ctx context.Context, tasks []task, first int, pause time.Duration) {
	for n := first; ctx.Err() == nil; n++ {
		tasks[n%len(tasks)](w, fmt.Sprint(w.name, "-", n))
		time.Sleep(pause)
	}
}

// do completes r with the answer of call, and reports whether the call has succeeded.
func (w *writer) do(r verdict.Request, call func(context.Context) (rev int64, err error)) bool {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	began := time.Now()
	r.Rev, r.Err = call(ctx)
	r.Took = time.Since(began)
	if r.Err != nil {
		r.Outcome = w.store.outcome(r.Err)
	}
	r.IsExcused = *isOutage && errors.Is(r.Err, errNoServer)
	w.requests = append(w.requests, r)
	return r.Err == nil
}

// race replaces a shared file unless it has changed since a read, as a counter does.
func race(w *writer, tag string) {
	c := verdict.Change{Path: fmt.Sprint(*dir, "/shared", rand.N(sharedFiles)), Body: tag}
	var base int64
	read := func(ctx context.Context) (_ int64, err error) {
		base, err = w.conn.get(ctx, c.Path)
		return base, err
	}
	if !w.do(verdict.Request{Kind: "get", IsRead: true}, read) {
		return
	}
	w.do(verdict.Request{Kind: "replace", Change: c, IsRace: true, Base: base}, func(ctx context.Context) (int64, error) {
		return w.conn.replace(ctx, c.Path, base, c.Body)
	})
}

// ownFile returns the creation and the deletion of a file that only one task uses.
func ownFile(tag string) (set, del verdict.Change) {
	path := *dir + "/" + tag
	return verdict.Change{Path: path, Body: tag}, verdict.Change{Path: path, IsDel: true}
}

func create(w *writer, tag string) {
	set, _ := ownFile(tag)
	w.do(verdict.Request{Kind: "create", Change: set}, func(ctx context.Context) (int64, error) { return w.conn.replace(ctx, set.Path, 0, set.Body) })
}

func putAndDelete(w *writer, tag string) {
	set, del := ownFile(tag)
	if w.do(verdict.Request{Kind: "put", Change: set}, func(ctx context.Context) (int64, error) { return w.conn.put(ctx, set.Path, set.Body) }) {
		w.do(verdict.Request{Kind: "del", Change: del}, func(ctx context.Context) (int64, error) { return 0, w.conn.del(ctx, del.Path) })
	}
}

func lockAndUnlock(w *writer, tag string) {
	var s session
	open := func(ctx context.Context) (_ int64, err error) {
		s, err = w.conn.openSession(ctx)
		return 0, err
	}
	if !w.do(verdict.Request{Kind: "open a session"}, open) {
		return
	}
	set, del := ownFile(tag)
	if w.do(verdict.Request{Kind: "lock", Change: set}, func(ctx context.Context) (int64, error) { return s.lock(ctx, set.Path, set.Body) }) {
		w.do(verdict.Request{Kind: "unlock", Change: del}, func(ctx context.Context) (int64, error) { return 0, s.unlock(ctx) })
	}
	w.do(verdict.Request{Kind: "end a session"}, func(ctx context.Context) (int64, error) { return 0, s.end(ctx) })
}

func runCommand(w *writer, tag string) {
	c := verdict.Change{Path: *dir + "/command", Body: tag}
	w.do(verdict.Request{Kind: "command", IsCommand: true, Change: c}, func(ctx context.Context) (int64, error) { return w.store.put(ctx, c.Path, c.Body) })
}
