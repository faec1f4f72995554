package etcd

import (
	"context"
	"io"
	"log/slog"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"

	"github.com/ha/doozerd/internal/test/etcdtest"
)

// All times in this file are on the simulated clock.

// A durableHost has the server of a durable node.
type durableHost struct {
	*Server
	listener *queue
	served   chan error // gets the result of Serve
}

func startDurableHost(t *testing.T, voters []string) durableHost {
	node := etcdtest.NewNode()
	for _, id := range voters {
		register(node, id, "addr", id+":8046", "slot", id)
	}
	s, err := New(Config{Node: node, Logger: slog.New(slog.DiscardHandler), MaxValue: 1 << 20, Durable: true})
	assert.Equal(t, nil, err)
	h := durableHost{s, newQueue(new(net.TCPAddr)), make(chan error, 1)}
	go func() { h.served <- s.Serve(h.listener) }()
	t.Cleanup(s.Close)
	synctest.Wait()
	return h
}

// dialFirst connects to the first host whose port is open, as a TCP load balancer does.
func dialFirst(hosts ...durableHost) (net.Conn, error) {
	for _, h := range hosts {
		select {
		case <-h.listener.closed:
		default:
			near, far, err := newPipe()
			h.listener.put(far)
			return near, err
		}
	}
	return nil, syscall.ECONNREFUSED
}

// The stopping node accepted the client's next connection, and never answered.
func TestStoppingDurableNodeHoldsNoClient(t *testing.T) {
	for name, addrs := range map[string][]resolver.Address{
		"the default policy": {{Addr: "stopping"}, {Addr: "other"}},
		"a TCP balancer":     {{Addr: "balancer"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				stopping, other := startDurableHost(t, twoVoters), startDurableHost(t, twoVoters)
				routes := map[string][]durableHost{"stopping": {stopping}, "other": {other}, "balancer": {stopping, other}}
				dial := func(_ context.Context, addr string) (net.Conn, error) { return dialFirst(routes[addr]...) }
				names := manual.NewBuilderWithScheme("hosts")
				names.InitialState(resolver.State{Addresses: addrs})
				conn, err := grpc.NewClient("hosts:///cluster", grpc.WithResolvers(names), grpc.WithContextDialer(dial),
					grpc.WithTransportCredentials(insecure.NewCredentials()))
				assert.Equal(t, nil, err)
				defer conn.Close()
				_, err = pb.NewWatchClient(conn).Watch(t.Context()) // prolongs the drain
				assert.Equal(t, nil, err)

				go stopping.BeginShutdown()
				synctest.Wait()
				assert.Equal(t, codes.OK, stopRig{conn: conn}.putWithin(time.Millisecond))
				assert.Equal(t, []int{1, 1}, []int{stopping.Traffic().Conns, other.Traffic().Conns})
				assert.Equal(t, 0, len(stopping.served), "Serve has returned before Close")
			})
		})
	}
}

func TestStoppingDurableNodeClosesAConnectionThatWasJustAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startDurableHost(t, twoVoters)
		conn, err := dialFirst(h)
		assert.Equal(t, nil, err)
		defer conn.Close()
		h.BeginShutdown()
		_, err = io.WriteString(conn, http2.ClientPreface)
		assert.Equal(t, nil, err)
		synctest.Wait()
		assert.Equal(t, 0, h.Traffic().Conns)
	})
}

func TestOnlyDurableVoterKeepsItsPortOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startDurableHost(t, []string{"N"})
		h.BeginShutdown()
		conn, err := dialFirst(h)
		assert.Equal(t, nil, err)
		conn.Close()
	})
}
