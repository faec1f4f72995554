package peer_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"net"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/server"
)

// A Go test can start a cluster of one in its own process. It needs no doozerd program and no fixed port, and the data
// stays in memory. In a test, write t.Fatal for log.Fatal, and t.Cleanup for defer.
func Example() {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	addr := listener.Addr().String()
	quiet := slog.New(slog.DiscardHandler)

	// The node has the data.
	node, err := peer.Start(peer.Config{Addr: addr, Logger: quiet})
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close()
	<-node.Joined()

	// The server speaks the client protocol. Desk answers requests for the status.
	srv, err := server.New(server.Config{Node: node, Desk: peer.Desk{Node: node}, Logger: quiet})
	if err != nil {
		log.Fatal(err)
	}
	defer srv.Close()
	go srv.Serve(listener)

	// The code under test connects to addr, as to any cluster.
	ctx := context.Background()
	c, err := client.Dial(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	if _, err := c.Set(ctx, "/greeting", client.Missing, []byte("hello")); err != nil {
		log.Fatal(err)
	}
	body, _, err := c.Get(ctx, "/greeting", client.Now)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(string(body))
	// Output: hello
}
