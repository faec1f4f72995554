package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/server"
)

// check ends the program after an error that the example does not expect.
func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// serve runs a node in this process, so that the examples need no doozerd.
func serve() (addr string, stop func()) {
	quiet := slog.New(slog.DiscardHandler)
	n, err := peer.Start(peer.Config{Addr: "127.0.0.1:8046", Logger: quiet})
	check(err)
	s, err := server.New(server.Config{Node: n, Logger: quiet})
	check(err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	return l.Addr().String(), func() {
		s.Close()
		<-served
		n.Close()
	}
}

// connect starts a node and returns a client of it.
func connect() (ctx context.Context, c *client.Client, stop func()) {
	ctx = context.Background()
	addr, stopServing := serve()
	c, err := client.DialConfig(ctx, client.Config{Addrs: []string{addr}, DialTimeout: time.Minute})
	check(err)
	return ctx, c, func() {
		c.Close()
		stopServing()
	}
}

func Example() {
	addr, stop := serve()
	defer stop()
	ctx := context.Background()

	c, err := client.Dial(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	if _, err := c.Set(ctx, "/message", client.Missing, []byte("hello, world")); err != nil {
		log.Fatal(err)
	}
	body, _, err := c.Get(ctx, "/message", client.Now)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", body)
	// Output: hello, world
}

// Several hosts try to create the same file. Only one of them succeeds.
func ExampleClient_Set_election() {
	ctx, c, stop := connect()
	defer stop()

	for _, host := range []string{"host-1", "host-2"} {
		_, err := c.Set(ctx, "/app/master", client.Missing, []byte(host))
		switch {
		case err == nil:
			fmt.Println(host, "is the master")
		case errors.Is(err, client.ErrRevMismatch):
			fmt.Println(host, "is not the master:", err)
		case errors.Is(err, client.ErrUnknownOutcome), errors.Is(err, client.ErrNotStored):
			fmt.Println(host, "has to read the file to know")
		default:
			log.Fatal(err)
		}
	}
	// Output:
	// host-1 is the master
	// host-2 is not the master: REV_MISMATCH
}

// To change a file, read it, and write it with the rev as the guard.
func ExampleClient_Set_update() {
	ctx, c, stop := connect()
	defer stop()

	add := func(line string) error {
		for {
			body, rev, err := c.Get(ctx, "/app/hosts", client.Now)
			if err != nil {
				return err
			}
			body = append(body[:len(body):len(body)], line+"\n"...)
			_, err = c.Set(ctx, "/app/hosts", rev, body)
			if !errors.Is(err, client.ErrRevMismatch) {
				return err
			}
			// Another client has changed the file meanwhile: read it again.
		}
	}
	for _, host := range []string{"host-1", "host-2"} {
		check(add(host))
	}
	body, _, err := c.Get(ctx, "/app/hosts", client.Now)
	check(err)
	fmt.Printf("%s", body)
	// Output:
	// host-1
	// host-2
}

// Two workers have read the same job, and only one takes it. A Del alone would succeed for both.
func ExampleTxn_takeJob() {
	ctx, c, stop := connect()
	defer stop()
	_, err := c.Set(ctx, "/jobs/7", client.Missing, []byte("send mail"))
	check(err)

	job, rev, err := c.GetLatest(ctx, "/jobs/7")
	check(err)
	if rev == client.Missing { // a check of this rev would pass for every worker
		return
	}
	for _, worker := range []string{"a", "b"} {
		_, err := c.Txn().Check("/jobs/7", rev).Del("/jobs/7", client.Clobber).Commit(ctx)
		switch {
		case err == nil:
			fmt.Printf("%s has the job: %s\n", worker, job)
		case errors.Is(err, client.ErrUnknownOutcome), errors.Is(err, client.ErrNotStored):
			fmt.Println(worker, "may have deleted the job, but must not run it")
		case errors.Is(err, client.ErrRevMismatch):
			fmt.Println(worker, "is too late")
		default:
			log.Fatal(err)
		}
	}
	// Output:
	// a has the job: send mail
	// b is too late
}

// The file is always in exactly one place, and replaces no other file.
func ExampleTxn_move() {
	ctx, c, stop := connect()
	defer stop()
	_, err := c.Set(ctx, "/todo/7", client.Missing, []byte("send mail"))
	check(err)

	move := func(from, to string) error {
		body, rev, err := c.GetLatest(ctx, from)
		if err != nil {
			return err
		}
		if rev == client.Missing {
			return fmt.Errorf("there is no %s", from)
		}
		_, err = c.Txn().Check(from, rev).Del(from, client.Clobber).Set(to, client.Missing, body).Commit(ctx)
		return err
	}
	check(move("/todo/7", "/doing/a/7"))
	fmt.Println(move("/todo/7", "/doing/b/7"))
	for file, err := range c.Walk(ctx, "/**/7", client.Now) {
		check(err)
		fmt.Printf("%s: %s\n", file.Path, file.Body)
	}
	// Output:
	// there is no /todo/7
	// /doing/a/7: send mail
}

// The token of a lock is the rev of its file. So a check lets a write happen only while the lock is held.
func ExampleTxn_fencedWrite() {
	ctx, c, stop := connect()
	defer stop()

	s, err := c.OpenSession(ctx, client.SessionConfig{})
	check(err)
	defer s.Close(ctx)
	l, err := s.Lock(ctx, "/lock/report")
	check(err)
	write := func(state string) error {
		_, err := c.Txn().Check(l.Path(), l.Token()).Set("/report/state", client.Clobber, []byte(state)).Commit(ctx)
		return err
	}
	fmt.Println(write("begun"))
	check(l.Unlock(ctx))
	fmt.Println(write("done"))
	// Output:
	// <nil>
	// /lock/report: REV_MISMATCH
}

func ExampleClient_Watch() {
	ctx, c, stop := connect()
	defer stop()

	rev, err := c.Rev(ctx)
	check(err)
	change := func() error {
		for _, path := range []string{"/app/a", "/other", "/app/b"} {
			if _, err := c.Set(ctx, path, client.Clobber, []byte("x")); err != nil {
				return err
			}
		}
		return c.Del(ctx, "/app/a", client.Clobber)
	}
	changed := make(chan error, 1)
	go func() { changed <- change() }()
	for ev, err := range c.Watch(ctx, "/app/*", rev+1) {
		check(err)
		fmt.Println(ev.Path, ev.IsDel())
		if ev.IsDel() {
			break
		}
	}
	// Wait for the response before closing the client. An event may arrive earlier than the
	// response to the write that caused it.
	check(<-changed)
	// Output:
	// /app/a false
	// /app/b false
	// /app/a true
}

// A program that keeps a copy of some files.
func ExampleClient_WatchState() {
	ctx, c, stop := connect()
	defer stop()

	for _, path := range []string{"/app/a", "/app/b"} {
		_, err := c.Set(ctx, path, client.Missing, []byte("old"))
		check(err)
	}
	files := map[string]string{}
	for ev, err := range c.WatchState(ctx, "/app/*") {
		switch {
		case err != nil:
			log.Fatal(err)
		case ev.IsStateEnd():
			fmt.Println("complete:", files)
			_, err := c.Set(ctx, "/app/b", ev.Rev, []byte("new"))
			check(err)
		case ev.IsDel():
			delete(files, ev.Path)
		default:
			files[ev.Path] = string(ev.Body)
		}
		if files["/app/b"] == "new" {
			break
		}
	}
	fmt.Println(files)
	// Output:
	// complete: map[/app/a:old /app/b:old]
	// map[/app/a:old /app/b:new]
}

// To miss nothing, watch from the rev after the one that was listed.
func ExampleClient_Walk() {
	ctx, c, stop := connect()
	defer stop()

	for _, path := range []string{"/app/b", "/app/a/x", "/app/a-b"} {
		_, err := c.Set(ctx, path, client.Missing, nil)
		check(err)
	}
	rev, err := c.Rev(ctx)
	check(err)
	for file, err := range c.Walk(ctx, "/app/**", rev) {
		check(err)
		fmt.Println(file.Path)
	}
	// Output:
	// /app/a/x
	// /app/a-b
	// /app/b
}

// A store outside of the cluster that refuses the writes of former holders of a lock.
type ledger struct {
	newest  int64 // the highest token that it has seen
	entries []string
}

func (l *ledger) add(token int64, entry string) error {
	if token < l.newest {
		return errors.New("refused: the lock has a new holder")
	}
	l.newest = token
	l.entries = append(l.entries, entry)
	return nil
}

// A program does its work while it has a lock. With each write it sends the token of the lock.
func ExampleSession_Lock() {
	ctx, c, stop := connect()
	defer stop()

	s, err := c.OpenSession(ctx, client.SessionConfig{Owner: "nightly on web1"})
	check(err)
	defer s.Close(ctx)
	l, err := s.Lock(ctx, "/lock/nightly")
	check(err)
	defer l.Unlock(ctx)

	var books ledger
	for _, entry := range []string{"rent", "wages"} {
		// Was the program stopped for so long that somebody else has the lock?
		if l.Context().Err() != nil {
			log.Fatal(context.Cause(l.Context()))
		}
		// If it is stopped here, the token protects the books.
		check(books.add(l.Token(), entry))
	}
	fmt.Println(books.entries)
	// Output: [rent wages]
}

// A lock is deleted while its holder is about to write. The next holder has a higher token, so the write comes too late.
func ExampleLock_Token() {
	ctx, c, stop := connect()
	defer stop()

	var locks []*client.Lock
	for range 2 {
		s, err := c.OpenSession(ctx, client.SessionConfig{})
		check(err)
		defer s.Close(ctx)
		l, err := s.Lock(ctx, "/lock/nightly")
		check(err)
		locks = append(locks, l)
		check(c.Del(ctx, l.Path(), client.Clobber))
	}
	var books ledger
	fmt.Println(books.add(locks[1].Token(), "of the second holder"))
	fmt.Println(books.add(locks[0].Token(), "of the first holder"))
	// Output:
	// <nil>
	// refused: the lock has a new holder
}

// Everybody can read who was elected.
func ExampleSession_Elect() {
	ctx, c, stop := connect()
	defer stop()

	s, err := c.OpenSession(ctx, client.SessionConfig{})
	check(err)
	_, err = s.Elect(ctx, "/db/master", []byte("10.0.0.5:3306"))
	check(err)
	master, _, err := c.Get(ctx, "/db/master", client.Now)
	check(err)
	fmt.Printf("%s\n", master)

	check(s.Close(ctx)) // the file vanishes with the session
	_, rev, err := c.Get(ctx, "/db/master", client.Now)
	check(err)
	fmt.Println(rev == client.Missing)
	// Output:
	// 10.0.0.5:3306
	// true
}

// An entry for a service is there as long as the program runs.
func ExampleSession_Set() {
	ctx, c, stop := connect()
	defer stop()

	s, err := c.OpenSession(ctx, client.SessionConfig{Owner: "web on host-1"})
	check(err)
	defer s.Close(ctx)
	_, err = s.Set(ctx, "/service/web/host-1", client.Clobber, []byte("10.0.0.7:8080"))
	check(err)

	sessions, err := c.Sessions(ctx)
	check(err)
	for _, s := range sessions {
		fmt.Println(s.Owner, s.Files)
	}
	// Output: web on host-1 [/service/web/host-1]
}

func ExampleClient_Getdir() {
	ctx, c, stop := connect()
	defer stop()

	for name, err := range c.Getdir(ctx, "/ctl", client.Now) {
		check(err)
		fmt.Println(name)
	}
	// Output:
	// cal
	// name
	// node
}

func ExampleClient_Wait() {
	ctx, c, stop := connect()
	defer stop()

	ctx, cancel := context.WithTimeout(ctx, time.Millisecond)
	defer cancel()
	_, err := c.Wait(ctx, "/app/never", client.Now)
	fmt.Println(err)
	// Output: context deadline exceeded
}

// A loop waits from the rev after the last event. With Now, it could get the same event again, or miss one.
func ExampleClient_Wait_loop() {
	ctx, c, stop := connect()
	defer stop()

	rev, err := c.Rev(ctx)
	check(err)
	for _, limit := range []string{"10", "20"} {
		_, err := c.Set(ctx, "/app/limit", client.Clobber, []byte(limit))
		check(err)
	}
	for range 2 {
		ev, err := c.Wait(ctx, "/app/*", rev+1)
		check(err)
		fmt.Printf("%s\n", ev.Body)
		rev = ev.Rev
	}
	// Output:
	// 10
	// 20
}

// With several addresses, the client survives the loss of a server.
func ExampleDialConfig() {
	addr, stop := serve()
	defer stop()
	ctx := context.Background()

	secret := "sesame"
	_, err := client.DialConfig(ctx, client.Config{
		Addrs:    []string{addr},
		Secret:   &secret,
		RetryFor: time.Minute,
	})
	fmt.Println(err, errors.Is(err, client.ErrPermission))
	// Output: OTHER: permission denied true
}

func ExampleDialURI() {
	addr, stop := serve()
	defer stop()
	ctx := context.Background()

	c, err := client.DialURI(ctx, "doozer:?ca="+addr, "", client.Config{})
	check(err)
	defer c.Close()
	name, _, err := c.Get(ctx, "/ctl/name", client.Now)
	check(err)
	fmt.Printf("%s\n", name)
	// Output: local
}

func ExampleParseURI() {
	u, err := client.ParseURI("doozer:?ca=10.0.0.1&ca=10.0.0.2:9000&cn=app")
	fmt.Println(u.Addrs, u.Name, u.Secret == nil, err)
	_, err = client.ParseURI("10.0.0.1:8046")
	fmt.Println(err)
	// Output:
	// [10.0.0.1:8046 10.0.0.2:9000] app true <nil>
	// invalid uri
}
