package link

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"github.com/ha/doozerd/internal/sys/socket"
	"github.com/ha/doozerd/internal/wire"
)

// An inquiry finds out who is at an address after a handshake failed before the hellos: one side does not accept
// the certificate of the other, or only one side uses TLS. It verifies no certificate and exchanges only hellos,
// with the reason of the failure. So each side learns whether the process that it refuses, or that refuses it,
// is a member.
//
// The answer is not proved. But a process that can give a wrong answer could as well give none.
type inquiry struct {
	*outgoing
	cause error

	answer  *Refusal // nil if nobody has answered
	secured bool     // the process there uses TLS
}

// inquire returns cause, the reason why there is no link. If the process at the address has not said who it is,
// inquire asks it, and returns the answer with the cause.
func (o *outgoing) inquire(cause error) error {
	q := inquiry{outgoing: o, cause: cause}
	r := new(Refusal)
	identified := errors.As(cause, &r) && r.Other.ID != ""
	if identified || errors.Is(cause, ErrTimeout) || o.ctx.Err() != nil {
		return cause
	}
	own := o.t.config.dialTLS()
	q.ask(new(tls.Config))
	switch {
	case q.answer != nil || own == nil:
	case q.secured: // it asks for a certificate
		q.ask(own)
	default:
		q.ask(nil)
	}
	return q.result()
}

// result returns the cause with what the inquiry found out.
func (q *inquiry) result() error {
	switch own := q.usesTLS(); {
	case q.answer != nil && errors.Is(q.answer, ErrSelf):
		return q.answer
	case q.answer == nil && !q.secured:
		return q.cause
	case own != q.secured:
		q.cause = fmt.Errorf("%w: %w", ErrTLS, q.cause)
	}
	if q.answer == nil {
		return &Refusal{Err: q.cause}
	}
	return &Refusal{Err: q.cause, Other: q.answer.Other, Member: q.answer.Member}
}

// ask asks once, with the given TLS configuration, or without TLS if c is nil.
func (q *inquiry) ask(c *tls.Config) {
	ctx, cancel := context.WithTimeout(q.ctx, q.t.config.HandshakeTimeout)
	defer cancel()
	raw, err := q.t.dial(ctx, q.addr)
	if err != nil {
		return
	}
	defer socket.Abort(raw)
	defer context.AfterFunc(ctx, func() { _ = raw.SetDeadline(socket.Past) })()
	conn := raw
	if c != nil {
		ear := &firstByteConn{Conn: raw}
		conn, err = secure(ctx, ear, q.addr, unverified(c))
		q.secured = q.secured || ear.speaksTLS()
		if err != nil {
			return
		}
	}
	failure := q.cause.Error()
	if (c != nil) != q.usesTLS() {
		failure = ErrTLS.Error() + ": " + failure
	}
	h := newHandshake(&q.t.config, conn, conn)
	err = h.ask(Peer{q.only(), q.addr}, failure[:min(len(failure), wire.MaxPeerFailure)])
	if h.other.ID != "" {
		q.answer = &Refusal{Err: err, Other: h.other, Member: h.member}
	}
}

// unverified returns a copy of c that accepts any certificate. It is good only for connections that carry no
// secrets and no frames.
func unverified(c *tls.Config) *tls.Config {
	c = c.Clone()
	c.InsecureSkipVerify, c.VerifyPeerCertificate, c.VerifyConnection = true, nil, nil
	return c
}

// A firstByteConn remembers the first byte that was read from it.
type firstByteConn struct {
	net.Conn
	first byte
}

func (e *firstByteConn) Read(b []byte) (int, error) {
	n, err := e.Conn.Read(b)
	if n > 0 && e.first == 0 {
		e.first = b[0]
	}
	return n, err
}

// speaksTLS reports whether the first byte was that of a TLS alert or handshake.
func (e *firstByteConn) speaksTLS() bool { return e.first == 21 || e.first == 22 }
