package main

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/ha/doozerd/cmd/doozer/internal/authority"
	"github.com/ha/doozerd/cmd/doozer/internal/console"
)

func certCommand() command {
	return command{
		name:    "cert",
		args:    []string{"DIR", "HOST..."},
		summary: "make the TLS certificates of hosts or clients",
		help: `Makes a certificate for each HOST, which is a name or an IP address as in doozerd -a. It goes
into DIR/HOST, as cert.pem with key.pem and ca.pem. Copy that directory to the host, and start
doozerd with -tlscert cert.pem -tlskey key.pem -tlsca ca.pem. No server is needed.

The first run creates the certificate authority (CA): DIR/ca.pem and DIR/ca-key.pem. The CA is
never replaced. Keep its key away from the hosts: its holder can add a member.

Run the command again to add a host, or to renew a certificate. For a client's certificate, give
the name of its user as HOST. A certificate is valid for 2 years, and the CA for 10.`,
		example: `$ doozer cert certs db1 db2 db3
certs/db1
certs/db2
certs/db3`,
		isReporting: true,
		run:         issueCertificates,
	}
}

func issueCertificates(_ context.Context, c *call) error {
	dir := c.args[0]
	var names []string
	for arg := range strings.SplitSeq(strings.Join(c.args[1:], ","), ",") {
		name, err := authority.ParseName(strings.TrimSpace(arg))
		if err != nil {
			return err
		}
		names = append(names, name)
	}
	now := time.Now()
	ca, err := authority.Open(dir, now)
	if err != nil {
		return err
	}
	if ca.Created {
		c.Warn("created a CA: keep %s away from the hosts", console.Printable(filepath.Join(dir, authority.CAKeyFile)))
	}
	for _, name := range names {
		issued, until, err := ca.Issue(name, now)
		if err != nil {
			return err
		}
		if until.Before(now.Add(authority.CertLifetime)) {
			c.Warn("the certificate of %s ends with its CA, on %s: change the CA before", name, until.Format(time.DateOnly))
		}
		if _, err := fmt.Fprintln(c.Stdout, issued); err != nil {
			return console.AsOutputError(err)
		}
	}
	return nil
}
