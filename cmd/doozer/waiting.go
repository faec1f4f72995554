package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"net"
	"strings"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer/membership"
)

// maxWaitingStatus limits the status of a node without a cluster, in bytes.
const maxWaitingStatus = 1 << 20

// whyWaiting returns what the node at addr waits for before it serves clients.
func (c *call) whyWaiting(ctx context.Context, addr string, secure *tls.Config) string {
	var status membership.Status
	var steps []string
	_ = json.Unmarshal(c.earlyStatus(ctx, addr, secure), &status) // without one, there are no steps
	for _, p := range status.Problems {
		for _, step := range p.Steps {
			steps = append(steps, step.Text)
		}
	}
	if len(steps) == 0 {
		return "its log says what is missing"
	}
	return console.Printable(strings.Join(steps, "; "))
}

// earlyStatus returns the status of a node, or nil. It does without package client, whose handshake needs a cluster.
func (c *call) earlyStatus(ctx context.Context, addr string, secure *tls.Config) []byte {
	dialer := &net.Dialer{Timeout: probePatience}
	dial := dialer.DialContext
	if secure != nil {
		dial = (&tls.Dialer{NetDialer: dialer, Config: secure}).DialContext
	}
	conn, err := dial(context.WithoutCancel(ctx), "tcp", addr)
	if err != nil {
		return nil
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(probePatience)) // it fails only if the connection is broken
	in := wire.NewReader(conn, maxWaitingStatus)
	ask := func(r *wire.Request) []byte {
		r.Applied = new(true)
		frame, _ := wire.AppendFrame(nil, r) // it is small
		_, _ = conn.Write(frame)             // after an error, no response comes
		var response wire.Response
		if body, err := in.Next(); err != nil || wire.Decode(body, &response) != nil {
			return nil
		}
		return response.Value
	}
	if u, err := client.ParseURI(c.uri); err == nil && u.Secret != nil && u.Name == "" { // with a name, addr may be the DzNS
		ask(&wire.Request{Verb: wire.Request_ACCESS.Enum(), Value: []byte(*u.Secret)})
	}
	return ask(&wire.Request{Verb: wire.Request_GET.Enum(), Path: new(wire.StatusPath)})
}
