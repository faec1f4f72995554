// Package testnode runs real clusters in the process of a test. A cluster of one makes no changes by itself.
package testnode

import (
	"errors"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/server"
	"github.com/ha/doozerd/store"
)

// FirstRev is the rev of a new node: see doc/data-model.md.
const FirstRev = 8

// Start serves a new node at a free address, until the test ends.
func Start(t testing.TB, p peer.Config) (n *peer.Node, addr string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n, stop, err := Serve(l, p, func(n *peer.Node) server.Config { return server.Config{Node: n, Desk: peer.Desk{Node: n}} })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	return n, l.Addr().String()
}

// Serve runs a node, until stop is called. config says how it serves clients.
func Serve(l net.Listener, p peer.Config, config func(*peer.Node) server.Config) (n *peer.Node, stop func(), err error) {
	p.Addr = l.Addr().String()
	p.Hostname = "localhost"
	p.NS = true
	p.Pulse = 24 * time.Hour
	p.Logger = slog.New(slog.DiscardHandler)
	n, err = peer.Start(p)
	if err != nil {
		return nil, nil, err
	}
	s := config(n)
	s.Logger = p.Logger
	srv, err := server.New(s)
	if err != nil {
		return nil, nil, errors.Join(err, n.Close())
	}
	served := make(chan error, 1)
	go func() { served <- srv.Serve(l) }()
	rev := int64(FirstRev)
	if p.Recover != nil {
		jumps := n.Applied().Snapshot().Rev() / store.JumpSize // the older the journal, the more
		rev += jumps * store.JumpSize
	}
	applied := make(chan struct{})
	n.Store().AwaitRev(rev, func(*store.Snapshot, error) { close(applied) })
	<-applied
	return n, func() {
		srv.Close()
		<-served
		n.Close()
	}, nil
}
