package link

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/bmizerany/assert"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/ha/doozerd/internal/wire"
)

// refusal dials p, and returns the refusal that wraps err.
func (n *testNode) refusal(p Peer, err error) *Refusal {
	n.t.Helper()
	n.Want([]Peer{p})
	var r *Refusal
	assert.T(n.t, errors.As(n.awaitFailure(err), &r), err)
	return r
}

func TestRefusals(t *testing.T) {
	same := func(*Config) {}
	inCluster := func(id string) func(*Config) { return func(c *Config) { c.Cluster = func() string { return id } } }
	for _, tt := range []struct {
		name             string
		secret           string // of both, unless the following change it
		dialer, answerer func(*Config)
		want             error
		detail, log      string // of the dialer's error, and in the log of the answerer
	}{
		{"another name", "", func(c *Config) { c.Name = "other" }, same, ErrName, `"test", here "other"`, `\"other\", here \"test\"`},
		{"another window", "", func(c *Config) { c.Window = 16 }, same, ErrWindow, "0, here 16", "16, here 0"},
		{"a secret against none", "", withSecret("s"), same, ErrSecret,
			"it has no secret, this process has one", "it has a secret, this process has none"},
		{"no secret against one", "", same, withSecret("s"), ErrSecret,
			"it has a secret, this process has none", "it has no secret, this process has one"},
		{"another secret", "s", same, withSecret("S"), ErrSecret, "", "the secrets differ"},
		{"another cluster", "", inCluster("K"), inCluster("L"), ErrCluster, `"L", here "K"`, "another cluster"},
		{"another cluster with a secret", "s", inCluster("K"), inCluster("L"), ErrCluster, `"L", here "K"`, "another cluster"},
		{"itself by another name", "", func(c *Config) { c.ID = "B" }, same, ErrSelf, "", ""},
		{"no room", "", same, func(c *Config) { c.MaxLinks = 1 }, ErrBusy, "", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			answerer := start(t, "B", withSecret(tt.secret), tt.answerer)
			if tt.want == ErrBusy {
				start(t, "C").connect(answerer)
			}
			dialer := start(t, "A", withSecret(tt.secret), tt.dialer)
			r := dialer.refusal(Peer{"", answerer.addr()}, tt.want)
			assert.Equal(t, tt.want == ErrCluster || tt.want == ErrBusy, r.Proven)
			if r.Proven {
				assert.Equal(t, Remote{ID: "B", Addr: answerer.addr(), Cluster: answerer.config.Cluster()}, r.Other)
			}
			assert.Equal(t, tt.detail, r.Detail)
			answerer.awaitLog(tt.log)
			dialer.Send(Peer{"", answerer.addr()}, []byte("no"))
			assert.Equal(t, uint64(1), dialer.Stats().NoLink)
			assert.Equal(t, 0, len(dialer.met))
		})
	}
}

// Both sides learn it, whatever the reason of the refusal.
func TestRefusalSaysWhetherOtherSideIsMember(t *testing.T) {
	for cluster, want := range map[string]Membership{"": NoMember, "K": Member} {
		for name, differ := range map[string]func(*Config){
			"name": func(c *Config) { c.Name = "other" }, "window": func(c *Config) { c.Window = 16 }, "no secret": withSecret(""), "secret": withSecret("S"),
		} {
			t.Run(fmt.Sprint(name, " by a ", want), func(t *testing.T) {
				member, other := start(t, "M", withSecret("s")), start(t, "A", withSecret("s"), differ)
				member.setCluster(cluster)
				assert.Equal(t, want, other.refusal(member.peer(), errOf[name]).Member)
				assert.Equal(t, NoMember, member.refusal(other.peer(), errOf[name]).Member)
			})
		}
	}
}

var errOf = map[string]error{"name": ErrName, "window": ErrWindow, "no secret": ErrSecret, "secret": ErrSecret}

func TestMembershipOfFirstReleaseIsUnknown(t *testing.T) {
	b := start(t, "B")
	h := newHandshake(&b.config, nil, nil)
	hello := h.hello(Peer{})
	*hello.Id, *hello.Name, hello.Member = "OLD", "other", nil
	var r *Refusal
	assert.T(t, errors.As(h.checkHello(&wire.PeerHandshake{Hello: hello}), &r))
	assert.Equal(t, MembershipUnknown, r.Member)
}

// This is how a process joins.
func TestProcessWithoutClusterIsAccepted(t *testing.T) {
	a, b := start(t, "A"), start(t, "B")
	b.setCluster("K")
	a.connect(b)
	b.connect(a)
	a.deliver(b, "join")
	b.deliver(a, "welcome")
}

// The id changes when the cluster is founded.
func TestLinkTellsCurrentClusterID(t *testing.T) {
	a, b := start(t, "A", func(c *Config) { c.Silence = time.Hour }), start(t, "B")
	a.connect(b)
	a.setCluster("K")
	a.Send(b.peer(), []byte("one")) // the frame finds that the link is outdated, and is lost
	a.await("met again", func() bool { return len(a.met) > 1 })
	a.deliver(b, "two")
	assert.Equal(t, 0, len(b.lost))
	a.awaitLog(`level=DEBUG msg="link down" to=` + b.addr() + ` cause="the cluster has another id now"`) // normal, so only at the debug level
}

// The process has changed to another cluster.
func TestFramesOfFormerClusterAreRefused(t *testing.T) {
	a, b := start(t, "A"), start(t, "B")
	a.setCluster("K")
	b.setCluster("K")
	a.connect(b)
	b.setCluster("L")
	a.Send(b.peer(), []byte("late"))
	a.refusal(b.peer(), ErrCluster)
	assert.Equal(t, 0, len(b.received()))
}

// It does not rely on the check of the dialer.
func TestAnswererChecksCluster(t *testing.T) {
	a, b := start(t, "A"), start(t, "B")
	b.setCluster("L")
	conn := b.dialPeer(nil)
	h := newHandshake(&a.config, conn, conn)
	for _, m := range []*wire.PeerHandshake{{Hello: h.hello(b.peer())}, {}, {Cluster: proto.String("K")}} {
		assert.Equal(t, nil, h.send(m))
	}
	conn.Write(appendFrame(nil, wire.PeerData, []byte("from K"), 0)) // b may have closed it already
	awaitEnd(t, conn)
	b.awaitLog("another cluster")
	assert.Equal(t, 0, len(b.received()))
}

// A seal is random, so it may look like an encoded refusal.
func TestSealIsNotTakenForRefusal(t *testing.T) {
	refusal := &wire.PeerHandshake{Refusal: wire.PeerHandshake_PROTOCOL.Enum()}
	short, err := wire.AppendPeerHandshake(nil, refusal)
	assert.Equal(t, nil, err)
	unknown := protowire.AppendTag(slices.Clone(short), 1000, protowire.BytesType)
	long := protowire.AppendBytes(unknown, make([]byte, wire.PeerSealSize-len(unknown)-1))
	assert.Equal(t, wire.PeerSealSize, len(long))
	_, err = wire.DecodePeerHandshake(long)
	assert.Equal(t, nil, err)

	h := newHandshake(&Config{Cluster: func() string { return "" }}, nil, nil)
	assert.T(t, errors.Is(h.unsealed(long), ErrSecret))
	assert.T(t, errors.Is(h.unsealed(short), ErrProtocol))
}
