package link

import (
	"bytes"
	"fmt"
	"io"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/wire"
)

// asking sets the rules for clients, and passes on the comparisons.
func asking(asks *Asks, compared chan<- string) func(*Config) {
	return func(c *Config) {
		c.Asks = asks
		c.Compared = func(other Remote, c Comparison) {
			select {
			case compared <- fmt.Sprint(other.ID, " ", c):
			default: // a link that was opened again, on a slow machine
			}
		}
	}
}

func TestClientRulesAreCompared(t *testing.T) {
	rw, both := &Asks{Write: []string{"w"}}, &Asks{Write: []string{"w"}, Read: []string{"r"}}
	for _, tt := range []struct {
		dialer, answerer *Asks
		members          []string
		want             Comparison // at the dialer
	}{
		{new(Asks), new(Asks), []string{"p"}, Comparison{}},
		{new(Asks), &Asks{Write: []string{""}, Read: []string{""}}, []string{"p"}, Comparison{}},
		{both, &Asks{Write: []string{"w", "w"}, Read: []string{"r"}}, []string{"p"}, Comparison{}},
		{both, rw, []string{"p"}, Comparison{Read: Laxer}},
		{new(Asks), both, []string{"p"}, Comparison{Write: Stricter, Read: Stricter}},
		{both, &Asks{Write: []string{"w"}, Read: []string{"w"}}, []string{"p"}, Comparison{Read: Different}},
		{rw, &Asks{Write: []string{"w2", "w"}}, []string{"p"}, Comparison{Write: Partial}},
		{rw, &Asks{Write: []string{"w2", "w1"}}, []string{"p"}, Comparison{Write: Different}},
		{&Asks{Write: []string{"w", ""}}, new(Asks), []string{"p"}, Comparison{Write: Partial}},
		{&Asks{Write: []string{"w", ""}, Read: []string{"r"}}, new(Asks), []string{"p"}, Comparison{Write: Partial, Read: Partial}}, // who may write may also read
		{&Asks{Certificate: true}, new(Asks), []string{"p"}, Comparison{Certificate: Laxer}},
		{rw, rw, []string{"p2", "p"}, Comparison{}},
	} {
		t.Run(fmt.Sprint(tt.dialer, tt.answerer, tt.members), func(t *testing.T) {
			t.Parallel()
			dialer, answerer := make(chan string, 1), make(chan string, 1)
			a := start(t, "A", withSecrets(tt.members...), asking(tt.dialer, dialer))
			b := start(t, "B", withSecrets(tt.members[len(tt.members)-1]), asking(tt.answerer, answerer))
			a.connect(b)
			assert.Equal(t, fmt.Sprint("B ", tt.want), <-dialer)
			assert.Equal(t, fmt.Sprint("A ", Comparison{mirrored(tt.want.Write), mirrored(tt.want.Read), mirrored(tt.want.Certificate)}), <-answerer)
		})
	}
}

// mirrored returns the match that the other side gets.
func mirrored(m Match) Match {
	if other, differs := map[Match]Match{Laxer: Stricter, Stricter: Laxer}[m]; differs {
		return other
	}
	return m
}

// Certificates prove the identity of members, too.
func TestClientRulesAreComparedOverTLS(t *testing.T) {
	ca, compared := newAuthority(t), make(chan string, 1)
	a := startTLS(t, "A", ca, ca.pair("127.0.0.1"), asking(&Asks{Certificate: true}, compared))
	b := startTLS(t, "B", ca, ca.pair("127.0.0.1"), asking(new(Asks), make(chan string, 1)))
	a.connect(b)
	assert.Equal(t, fmt.Sprint("B ", Comparison{Certificate: Laxer}), <-compared)
}

// Without a secret or TLS, anybody could claim that a member asks for a secret, and so make others refuse their
// clients.
func TestClientRulesAreNotComparedWithoutProof(t *testing.T) {
	compared := make(chan string, 1)
	a, b := start(t, "A", asking(new(Asks), compared)), start(t, "B", asking(&Asks{Write: []string{"w"}}, compared))
	a.connect(b)
	b.connect(a)
	a.awaitIn(&a.inbound, b.addr()+" B/")
	b.awaitIn(&b.inbound, a.addr()+" A/")
	assert.Equal(t, 0, len(compared))
	h := newHandshake(&b.config, nil, nil)
	asks, err := h.compare(&wire.PeerAsks{Write: [][]byte{[]byte("anything")}})
	assert.Equal(t, nil, err)
	assert.T(t, asks == nil && h.asks == nil)
}

// The first release does not send them.
func TestClientRulesAreNotComparedWithFirstRelease(t *testing.T) {
	b, compared := startFirst(t, "B", "s"), make(chan string, 1)
	a := start(t, "A", withSecret("s"), asking(&Asks{Write: []string{"w"}}, compared))
	assert.Equal(t, nil, b.dial(a.addr(), "hello"))
	a.awaitIn(&a.got, "B/K hello")
	a.Want([]Peer{{"B", b.addr()}})
	a.awaitIn(&a.met, b.addr()+" B/K")
	assert.Equal(t, 0, len(compared))
}

// The tag of a secret differs between connections and between purposes.
func TestTagsRevealNothing(t *testing.T) {
	compared := make(chan string, 4)
	asks := &Asks{Write: []string{"same"}, Read: []string{"same"}}
	b := start(t, "B", withSecret("s"), asking(asks, compared))
	a := start(t, "A", withSecret("s"), asking(asks, compared))
	var seen [][]byte
	for range 2 {
		h := prove(t, b, &a.config, "s", io.Discard)
		welcome, err := h.receive()
		assert.Equal(t, nil, err)
		seen = append(seen, welcome.Asks.Write[0], welcome.Asks.Read[0])
		h.conn.Close()
	}
	for k, tag := range seen {
		for _, other := range seen[:k] {
			assert.Equal(t, false, bytes.Equal(tag, other))
		}
	}
}
