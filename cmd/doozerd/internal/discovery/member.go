package discovery

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/sys/socket"
)

// findMember returns the first of addrs that belongs to a member of the cluster. If there is
// none, it returns the first process that is still looking for its own cluster. Attaching to
// that one means to wait for it: creating another cluster meanwhile would split the data. The
// result is "" if there is no such process either.
func (c Config) findMember(ctx context.Context, addrs []string) (addr string) {
	starting := ""
	for _, addr := range addrs {
		name, err := c.clusterAt(ctx, addr)
		switch {
		case err == nil && name == c.Cluster:
			return addr
		case socket.ClosedByServer(err) && starting == "":
			starting = addr
		}
	}
	return starting
}

// clusterAt asks the node at addr for the name of its cluster.
func (c Config) clusterAt(ctx context.Context, addr string) (name string, err error) {
	// A slow name server must not make a member look absent, so the lookup comes before the timeout.
	host, _, _ := net.SplitHostPort(addr) // the client completes or reports other addresses
	ips, lookupErr := net.DefaultResolver.LookupHost(ctx, cmp.Or(host, addr))
	member := client.Config{
		Addrs:      []string{addr},
		LookupHost: func(context.Context, string) ([]string, error) { return ips, lookupErr },
	}
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	name, err = c.clusterBy(ctx, member, c.TLS())
	if err != nil && c.Plain {
		if plain, plainErr := c.clusterBy(ctx, member, nil); plainErr == nil {
			return plain, nil
		}
	}
	return name, err
}

// clusterBy is clusterAt with TLS, or without if config is nil.
func (c Config) clusterBy(ctx context.Context, member client.Config, config *tls.Config) (name string, err error) {
	member.TLS = config
	for _, secret := range c.Secrets {
		if name, err = clusterBySecret(ctx, member, secret); !errors.Is(err, client.ErrPermission) {
			break
		}
	}
	return name, err
}

func clusterBySecret(ctx context.Context, config client.Config, secret string) (name string, err error) {
	if secret != "" {
		config.Secret = &secret
	}
	conn, err := client.DialConfig(ctx, config)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	body, _, err := conn.Get(ctx, "/ctl/name", client.Now)
	return string(body), err
}

// speaksTLS reports whether the server at one of addrs uses TLS. It sends no data, so it does
// not check the certificate.
func speaksTLS(ctx context.Context, addrs []string) bool {
	ctx, cancel := context.WithTimeout(ctx, dznsTimeout)
	defer cancel()
	return slices.ContainsFunc(addrs, func(addr string) bool {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		if err != nil {
			return false
		}
		defer conn.Close()
		err = tls.Client(conn, &tls.Config{InsecureSkipVerify: true}).HandshakeContext(ctx)
		var alert *net.OpError // package tls reports an alert of the other side as one
		return err == nil || errors.As(err, &alert) && alert.Op == "remote error"
	})
}
