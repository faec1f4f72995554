package link

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/internal/wire"
)

// The process listens later.
func TestRefusedConnectionIsErrNobody(t *testing.T) {
	l := listenAlone(t)
	l.Close()
	a := start(t, "A")
	a.Want([]Peer{{"B", l.Addr().String()}})
	a.awaitFailure(ErrNobody)
	a.await("tried again", func() bool { return len(a.failed) >= 3 })
	assert.Equal(t, 1, strings.Count(a.logged(), "\n"), a.logged())
	b := startAt(t, "B", listenAt(t, l.Addr().String()))
	a.awaitIn(&a.met, b.addr()+" B/")
	a.deliver(b, "hello")
}

func TestLinkToRestartedProcess(t *testing.T) {
	a, b := start(t, "A"), startAt(t, "B", listenAlone(t))
	a.connect(b)
	b.stopServing()
	a.awaitIn(&a.lost, "B")
	a.awaitFailure(ErrNobody)
	c := startAt(t, "C", listenAt(t, b.addr()))
	a.awaitIn(&a.met, c.addr()+" C/")
	a.Send(b.peer(), []byte("to the dead"))
	a.Send(c.peer(), []byte("not wanted yet"))
	assert.Equal(t, uint64(2), a.Stats().NoLink)

	a.Want([]Peer{b.peer(), c.peer()}) // until B is evicted
	a.await("linked to C", func() bool { return a.Stats().To == 1 })
	a.Send(b.peer(), []byte("to the dead"))
	a.deliver(c, "hello")
	assert.Equal(t, []string{"A/ hello"}, c.received())
}

// Both sides learn at once that the other process has ended.
func TestLostReportsEndedProcess(t *testing.T) {
	a, b, c := start(t, "A"), start(t, "B"), start(t, "C")
	a.connect(b)
	c.connect(a)
	a.stopServing()
	b.awaitIn(&b.lost, "A")
	c.awaitIn(&c.lost, "A")
}

// Neither side assumes that the other process has ended.
func TestUnwantedLinkClosesWithoutLost(t *testing.T) {
	a, b := start(t, "A"), start(t, "B")
	a.connect(b)
	a.deliver(b, "one")
	a.Want(nil)
	b.awaitLog(errFarewell.Error())
	a.Send(b.peer(), []byte("two"))
	assert.Equal(t, uint64(1), a.Stats().NoLink)
	assert.Equal(t, 0, len(b.lost))
	a.awaitLog(errUnwanted.Error())
}

// The link is closed and the address dialled again.
func TestChangedIDRedials(t *testing.T) {
	a, b := start(t, "A"), start(t, "B")
	a.connect(b)
	a.forget()
	a.Want([]Peer{{"X", b.addr()}})
	a.await("met again", func() bool { return len(a.met) > 0 })
	a.Send(Peer{"X", b.addr()}, []byte("for X"))
	a.Send(Peer{"", b.addr()}, []byte("for anybody"))
	assert.Equal(t, uint64(2), a.Stats().NoLink)
	a.Want([]Peer{{"", b.addr()}})
	a.await("linked to B", func() bool { return a.Stats().To == 1 })
	a.Send(Peer{"X", b.addr()}, []byte("for X"))
	a.Send(Peer{"", b.addr()}, []byte("for anybody"))
	b.awaitIn(&b.got, "A/ for anybody")
	assert.Equal(t, 1, len(b.received()))
}

func TestIPv6AndHostNames(t *testing.T) {
	l6, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		need.Missing(t, "IPv6 on the loopback interface: "+err.Error())
	}
	a, b, c := start(t, "A"), startAt(t, "B", l6), start(t, "C")
	_, port, _ := net.SplitHostPort(c.addr())
	byName := net.JoinHostPort("localhost", port)
	a.Want([]Peer{b.peer(), {"C", byName}})
	a.awaitIn(&a.met, b.addr()+" B/")
	a.awaitIn(&a.met, byName+" C/")
	a.deliver(b, "six")
	a.Send(Peer{"C", byName}, []byte("name"))
	c.awaitIn(&c.got, "A/ name")
}

func TestUnknownHost(t *testing.T) {
	a := start(t, "A")
	a.Want([]Peer{{"", "no-such-host.invalid:1"}})
	a.await("failed", func() bool { return len(a.failed) > 0 })
}

func TestWantIgnoresImpossiblePeers(t *testing.T) {
	a := start(t, "A", func(c *Config) { c.MaxLinks = 3 })
	var many []Peer
	for i := range 5 {
		many = append(many, Peer{"", fmt.Sprintf("127.0.0.1:%d", i+1)})
	}
	for _, tt := range []struct {
		peers []Peer
		links int
	}{
		{[]Peer{a.peer(), {"A", "elsewhere:1"}, {"", a.addr()}}, 0}, // this process itself
		{[]Peer{{strings.Repeat("i", wire.MaxPeerID+1), "127.0.0.1:1"}, {"B", strings.Repeat("a", wire.MaxPeerAddr-1) + ":1"}}, 0},
		{many, 3},
	} {
		a.Want(tt.peers)
		assert.Equal(t, tt.links, len(*a.routes.Load()))
	}
}

// There is a link for each name, and neither replaces the other.
func TestTwoNamesOfOneProcess(t *testing.T) {
	a, b := start(t, "A"), start(t, "B")
	_, port, _ := net.SplitHostPort(b.addr())
	byName := Peer{"B", net.JoinHostPort("localhost", port)}
	a.Want([]Peer{b.peer(), byName})
	a.awaitIn(&a.met, b.addr()+" B/")
	a.awaitIn(&a.met, byName.Addr+" B/")
	for i := range 3 {
		a.Send(b.peer(), fmt.Append(nil, "one ", i))
		a.Send(byName, fmt.Append(nil, "two ", i))
		b.awaitIn(&b.got, fmt.Sprint("A/ one ", i))
		b.awaitIn(&b.got, fmt.Sprint("A/ two ", i))
	}
	assert.Equal(t, 2, b.Stats().From)
	assert.Equal(t, 2, len(a.met))
}

// No side had noticed that the old one was dead.
func TestNewLinkReplacesDeadOne(t *testing.T) {
	a, b := start(t, "A"), start(t, "B", func(c *Config) { c.Silence = time.Hour })
	old := b.dialPeer(nil)
	_, err := newHandshake(&a.config, old, old).exchangeHellos(b.peer())
	assert.Equal(t, nil, err)
	b.awaitLog("link from a peer up")
	a.connect(b)
	awaitEnd(t, old)
	a.deliver(b, "hello")
	assert.Equal(t, 1, b.Stats().From)
	assert.Equal(t, 0, len(b.lost))
}

// Several processes are wanted at the address, and none of them is there.
func TestOtherProcessThanWanted(t *testing.T) {
	a, b := start(t, "A"), start(t, "B")
	a.Want([]Peer{{"X", b.addr()}, {"Y", b.addr()}})
	a.await("met again", func() bool { return len(a.met) > 1 })
	a.awaitLog("another process")
	a.Send(Peer{"", b.addr()}, []byte("for anybody"))
	assert.Equal(t, uint64(1), a.Stats().NoLink)
	assert.Equal(t, 0, a.Stats().To)
}
