package daemon

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/ha/doozerd/cmd/internal/secret"
	"github.com/ha/doozerd/internal/warning"
	"github.com/ha/doozerd/peer/link"
)

// The environment variables with secrets.
const (
	rwVariable   = "DOOZER_RWSECRET"
	roVariable   = "DOOZER_ROSECRET"
	peerVariable = "DOOZER_PEERSECRET"
)

// While a secret is being changed, its variable is NEW--or--OLD. While a secret is introduced or
// removed, it is SECRET--or-none. The separators are unlikely to occur in a secret. A line feed
// would not do: base64 breaks long secrets into lines.
const (
	OrOther = "--or--"
	OrNone  = "--or-none"
)

// splitSecret returns the secret in the value of a variable, and the old ones that are also
// accepted; an old one of "" means that no secret is needed. The error does not contain the value.
func splitSecret(variable, text string) (secret string, old []string, err error) {
	text, none := strings.CutSuffix(text, OrNone)
	values := strings.Split(text, OrOther)
	switch {
	case !none && len(values) == 1:
		return text, nil, nil
	case none && len(values) == 1 && text != "":
		return text, []string{""}, nil
	case !none && len(values) == 2 && !slices.Contains(values, ""):
		return values[0], values[1:], nil
	}
	return "", nil, fmt.Errorf("%s: malformed: while a secret is changed give NEW%sOLD, or SECRET%s to introduce one or to give it up", variable, OrOther, OrNone)
}

// checkSecrets also splits the values of secrets that are being changed.
func (o *Config) checkSecrets() (err error) {
	for _, s := range []struct {
		variable string
		secret   *string
		old      *[]string
	}{
		{rwVariable, &o.RWSecret, &o.oldRW}, {roVariable, &o.ROSecret, &o.oldRO}, {peerVariable, &o.PeerSecret, &o.oldPeer},
	} {
		if *s.secret, *s.old, err = splitSecret(s.variable, *s.secret); err != nil {
			return err
		}
	}
	if o.ROSecret != "" && o.RWSecret == "" {
		return errors.New("DOOZER_ROSECRET alone would let everybody write: set DOOZER_RWSECRET too, or that alone")
	}
	return nil
}

// memberSecret returns the secret that members prove to each other, and the old ones that are
// also accepted; empty if there is none.
func (o *Config) memberSecret() (secret string, old []string) {
	if o.PeerSecret != "" {
		return o.PeerSecret, o.oldPeer
	}
	return o.RWSecret, o.oldRW
}

// clientRequirements returns what clients need at this node. Members compare it.
func (o *Config) clientRequirements() *link.Asks {
	return &link.Asks{
		Write:       append([]string{o.RWSecret}, o.oldRW...),
		Read:        append([]string{o.ROSecret}, o.oldRO...),
		Certificate: o.TLSClients,
	}
}

// notices returns warnings about the secrets in environ. Each is one line without any secret. The
// settings are allowed, but may be mistakes.
func (o *Config) notices(environ []string) (warnings []warning.Warning) {
	add := func(kind string, texts ...string) {
		for _, text := range texts {
			warnings = append(warnings, warning.Warning{Kind: kind, Text: text})
		}
	}
	for _, s := range []struct {
		variable string
		secret   string
		old      []string
		opens    string // what is open to everybody without this secret
		kind     string // of the warning about that
	}{
		{rwVariable, o.RWSecret, o.oldRW, o.everyClient() + " may write", warning.OpenWrites},
		{roVariable, o.ROSecret, o.oldRO, o.everyClient() + " may read", warning.OpenReads},
		{peerVariable, o.PeerSecret, o.oldPeer, o.possibleMembers(), warning.Secrets},
	} {
		switch {
		case slices.Contains(environ, s.variable+"="):
			add(s.kind, s.variable+" is set but empty: "+s.opens)
		case slices.Contains(s.old, ""):
			add(s.kind, s.variable+" ends in "+OrNone+", so no secret is needed: "+s.opens)
		case s.old != nil:
			add(warning.Secrets, s.variable+" holds two secrets, and both are accepted: remove the old one when nobody needs it")
		}
		if mistake := secret.Mistake(s.secret); mistake != "" {
			add(warning.Secrets, s.variable+" "+mistake+", so clients need it like that")
		}
	}
	if o.TLSPlain {
		add(warning.TLS, "-tlsplain accepts connections without TLS: leave it out when all members and clients use TLS")
	}
	add(warning.Secrets, o.unknownVariables(environ)...)
	add(warning.OpenWrites, o.sharedSecrets()...)
	return warnings
}

func (d *daemon) logNotices() {
	for _, notice := range d.notices(os.Environ()) {
		d.log.Warn(notice.Text)
	}
}

// unknownVariables returns warnings about variables whose names look like ours, but which doozerd does
// not read. There are none if all secrets are set, since the variables are then the operator's own.
func (o *Config) unknownVariables(environ []string) (lines []string) {
	for _, entry := range environ {
		name, _, _ := strings.Cut(entry, "=")
		similar := strings.HasPrefix(strings.ToUpper(name), "DOOZER") && strings.Contains(strings.ToUpper(name), "SECRET")
		known := slices.Contains([]string{rwVariable, roVariable, peerVariable}, name)
		if similar && !known && (o.RWSecret == "" || o.ROSecret == "") {
			lines = append(lines, fmt.Sprintf("%.64q is no variable of doozerd: secrets are in %s, %s and %s", name, rwVariable, roVariable, peerVariable))
		}
	}
	return lines
}

// sharedSecrets returns a warning if a secret for reading also allows writing. If all secrets are the
// same, that is intended.
func (o *Config) sharedSecrets() (lines []string) {
	rw, ro := append([]string{o.RWSecret}, o.oldRW...), append([]string{o.ROSecret}, o.oldRO...)
	slices.Sort(rw)
	slices.Sort(ro)
	isBoth := func(secret string) bool { return secret != "" && slices.Contains(rw, secret) }
	if slices.ContainsFunc(ro, isBoth) && !slices.Equal(rw, ro) {
		lines = append(lines, roVariable+" and "+rwVariable+" have a secret in common: clients that have it for reading may also write")
	}
	return lines
}

func (o *Config) everyClient() string {
	if o.TLSClients {
		return "everybody with a certificate"
	}
	return "everybody"
}

// possibleMembers says which processes can become members without DOOZER_PEERSECRET.
func (o *Config) possibleMembers() string {
	switch {
	case o.RWSecret != "" && o.PeerSecret == "":
		return "members prove " + rwVariable + " instead, so every client that may write can become a member"
	case o.TLSCA != "" && !o.TLSPlain:
		return "a process needs only a certificate for its address to become a member"
	}
	return "every process can become a member"
}
