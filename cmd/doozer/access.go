package main

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"
	"syscall"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/cmd/doozer/internal/shell"
	"github.com/ha/doozerd/internal/wire"
)

// secretVariables have the secrets of doozerd. Its clients take them, too, unless their URI has one.
var secretVariables = []string{"DOOZER_RWSECRET", "DOOZER_ROSECRET"}

// environmentSecrets returns the secrets in the environment of doozerd. While a secret is changed, a variable has two of them.
func environmentSecrets(environ []string) (secrets []string) {
	for _, name := range secretVariables {
		text := strings.TrimSuffix(shell.Getenv(environ, name), "--or-none")
		for _, secret := range strings.Split(text, "--or--") {
			if secret != "" {
				secrets = append(secrets, secret)
			}
		}
	}
	return secrets
}

// secretOfReplacedURI returns the secret in DOOZER_URI if that has all addresses of u, the URI of -a.
func (c *call) secretOfReplacedURI(u client.URI) []string {
	replaced := c.exportedURI()
	isOther := func(addr string) bool {
		return !slices.ContainsFunc(replaced.Addrs, func(known string) bool { return strings.EqualFold(known, addr) })
	}
	if replaced.Secret == nil || c.usesDzNS(u) || slices.ContainsFunc(u.Addrs, isOther) { // a DzNS may name any host
		return nil
	}
	return []string{*replaced.Secret}
}

// exportedURI returns DOOZER_URI, or the zero value if that is missing or invalid.
func (c *call) exportedURI() client.URI {
	u, _ := client.ParseURI(wire.ExpandURI(shell.Getenv(c.environ, uriVariable)))
	return u
}

// dialWithSecret connects to the cluster with the secret in the URI, or else with the first one of the environment that
// the server accepts. The environment may have those of another cluster, so it then tries without any.
func (c *call) dialWithSecret(ctx context.Context, config client.Config) (*client.Client, error) {
	bare := c.uri
	if u, err := client.ParseURI(bare); err == nil && u.Secret == nil {
		for _, secret := range append(c.secretOfReplacedURI(u), environmentSecrets(c.environ)...) {
			c.uri = bare + "&sk=" + url.QueryEscape(secret)
			cl, err := c.dialHost(ctx, config)
			if !errors.Is(err, client.ErrPermission) {
				return cl, err
			}
			c.refusedSecret = cmp.Or(c.refusedSecret, denialOf(err))
		}
		c.uri = bare
	}
	return c.dialHost(ctx, config)
}

// explainAccess adds to err how to send the secret that the server asks for.
func (c *call) explainAccess(err error) error {
	u, uriErr := client.ParseURI(c.uri)
	known := console.Known(err)
	switch {
	case uriErr != nil || known.Why != "" || known.Advice != "":
	case strings.HasPrefix(denialOf(err), "user "): // a certificate has named it
	case errors.Is(err, client.ErrPermission) && u.Secret == nil && c.refusedSecret != "":
		variables := secretVariables
		if c.secretOfReplacedURI(u) != nil {
			variables = []string{uriVariable}
		}
		return console.Advise(err, "The server has refused what is in "+strings.Join(variables, " or ")+": "+c.refusedSecret+".")
	case errors.Is(err, client.ErrPermission) && u.Secret == nil && c.exportedURI().Secret != nil:
		return console.Advise(err, "No secret was sent, because -a names a server that is not in "+uriVariable+
			". To send one: -a '"+strings.Join(u.Addrs, ",")+"&sk=SECRET'")
	case errors.Is(err, client.ErrPermission) && u.Secret == nil:
		return console.Advise(err, "No secret was sent. To send one: export "+uriVariable+"='"+strings.Join(u.Addrs, ",")+"&sk=SECRET'")
	case errors.Is(err, syscall.ECONNREFUSED) && c.uri == defaultURI: // perhaps the shell has cut off the URI
		return console.Advise(err, "Is doozerd running there? To reach another host, put its URI in quotes: export "+uriVariable+"='HOST:PORT&sk=SECRET'")
	}
	return err
}

// denialOf returns why a server has denied access, or "".
func denialOf(err error) string {
	if answer, ok := errors.AsType[*client.Error](err); ok {
		return answer.Reason
	}
	return ""
}
