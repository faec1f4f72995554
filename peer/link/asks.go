package link

import (
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/ha/doozerd/internal/sys/socket"
	"github.com/ha/doozerd/internal/wire"
)

// Asks is the set of credentials that a process accepts from its clients. Any of the secrets is enough; "" means
// that no secret is needed, and so does an empty list.
type Asks struct {
	Write, Read []string
	Certificate bool
}

// A Comparison compares what another process asks of its clients with what this one asks.
type Comparison struct{ Write, Read, Certificate Match }

// A Match is the result of a comparison for one purpose.
type Match int

const (
	Same     Match = iota
	Partial        // they have some secrets in common: an operator is changing them
	Laxer          // the other process asks for no secret, this one does
	Stricter       // this process asks for no secret, the other one does
	Different
)

// asksLabel separates the key for tags from the other uses of the secret.
const asksLabel = "doozerd peer link 1, what clients are asked for"

// shownCertificate stands for the secret where a client must show a certificate.
const shownCertificate = "certificate"

// purposes returns the secrets for writing and reading, and whether a certificate is needed, each sorted and
// without duplicates. A secret for writing also allows reading.
func (a *Asks) purposes() (all [3][]string) {
	write, read, certificate := slices.Clone(a.Write), slices.Clone(a.Read), []string{""}
	if slices.Contains(write, "") {
		read = append(read, "")
	}
	if a.Certificate {
		certificate[0] = shownCertificate
	}
	for k, secrets := range [...][]string{write, read, certificate} {
		if len(secrets) == 0 {
			secrets = []string{""}
		}
		slices.Sort(secrets)
		all[k] = slices.Compact(secrets)
	}
	return all
}

// compare returns the tags to send to the other side, and compares them with the tags that it has sent, if any. A
// tag is a MAC of a secret of clients. Its key is derived from the secret that both sides have proved and from
// the hellos, so that tags are of no use to others or on other connections.
//
// If neither a secret nor TLS has proved who the other side is, nothing is sent and nothing believed. Otherwise
// anybody could make a member refuse its clients.
func (h *handshake) compare(theirs *wire.PeerAsks) (ours *wire.PeerAsks, err error) {
	if h.config.Asks == nil || h.secrets[0] == "" && socket.TLS(h.conn) == nil {
		return nil, nil
	}
	beginning, err := h.beginning()
	if err != nil {
		return nil, err
	}
	key, err := hkdf.Key(sha256.New, []byte(h.secrets[0]), beginning, asksLabel, sha256.Size)
	if err != nil {
		return nil, fmt.Errorf("deriving keys: %w", err)
	}
	var own [3]tags
	for k, secrets := range h.config.Asks.purposes() {
		own[k] = tagsOf(key, k, secrets)
	}
	if theirs != nil {
		h.asks = &Comparison{
			Write:       own[0].match(theirs.Write),
			Read:        own[1].match(theirs.Read),
			Certificate: own[2].match(theirs.Certificate),
		}
	}
	return &wire.PeerAsks{Write: own[0].all, Read: own[1].all, Certificate: own[2].all}, nil
}

type tags struct {
	all  [][]byte
	none []byte // the tag of "", which means that no secret is needed
}

func tagsOf(key []byte, purpose int, secrets []string) tags {
	tag := func(secret string) []byte {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte{byte(purpose)})
		mac.Write([]byte(secret))
		return mac.Sum(nil)[:wire.PeerSealSize]
	}
	t := tags{none: tag("")}
	for _, secret := range secrets {
		t.all = append(t.all, tag(secret))
	}
	return t
}

func (t tags) match(theirs [][]byte) Match {
	common := 0
	for _, tag := range t.all {
		if has(theirs, tag) {
			common++
		}
	}
	switch {
	case common == len(t.all) && common == len(theirs):
		return Same
	case common > 0:
		return Partial
	case has(theirs, t.none):
		return Laxer
	case has(t.all, t.none):
		return Stricter
	}
	return Different
}

func has(tags [][]byte, tag []byte) bool {
	return slices.ContainsFunc(tags, func(t []byte) bool { return hmac.Equal(t, tag) })
}

func (t *Transport) reportComparison(s *session) {
	if s.asks != nil && t.config.Compared != nil {
		t.config.Compared(s.other, *s.asks)
	}
}
