package daemon

import (
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/warning"
)

// A secret may be any text. Values that were valid before secrets could be changed still are.
func TestSplitSecret(t *testing.T) {
	for _, text := range []string{
		"", "s", "two words", "a,b;c:d|e", "a or b", "a-or-b", "a--or-b", "-or-none", "--or", "\n", "a\n", "\na",
		strings.Repeat("A", 76) + "\n" + strings.Repeat("B", 11) + "=", // of 64 random bytes, by base64
		"-----BEGIN PRIVATE KEY-----\nMC4C\n-----END PRIVATE KEY-----",
	} {
		secret, old, err := splitSecret(rwVariable, text)
		assert.Equal(t, nil, err)
		assert.Equal(t, text, secret)
		assert.Equal(t, 0, len(old))
	}
	for text, want := range map[string][]string{
		"new--or--old":          {"new", "old"},
		"a b,c\n--or--\nd--or-": {"a b,c\n", "\nd--or-"},
		"new--or-none":          {"new", ""},
	} {
		secret, old, err := splitSecret(rwVariable, text)
		assert.Equal(t, nil, err)
		assert.Equal(t, want, append([]string{secret}, old...))
	}
	for _, text := range []string{"new--or--", "--or--old", "--or--", "--or-none", "a--or--b--or--c", "a--or--b--or-none", "a--or----or-none"} {
		_, _, err := splitSecret(rwVariable, text)
		assert.T(t, err != nil && strings.HasPrefix(err.Error(), "DOOZER_RWSECRET: malformed: "), text)
		assert.Equal(t, "DOOZER_RWSECRET: malformed: while a secret is changed give NEW--or--OLD, or SECRET--or-none to introduce one or to give it up", err.Error())
	}
}

// Members prove DOOZER_PEERSECRET to each other, or else DOOZER_RWSECRET. They also accept the old one of that variable.
func TestMemberSecrets(t *testing.T) {
	for _, c := range []struct {
		env  []string
		want []string
	}{
		{nil, []string{""}},
		{[]string{"DOOZER_RWSECRET=w"}, []string{"w"}},
		{[]string{"DOOZER_RWSECRET=w", "DOOZER_ROSECRET=r"}, []string{"w"}},
		{[]string{"DOOZER_PEERSECRET=p", "DOOZER_RWSECRET=w", "DOOZER_ROSECRET=r"}, []string{"p"}},
		{[]string{"DOOZER_PEERSECRET=p"}, []string{"p"}},
		{[]string{"DOOZER_RWSECRET=w2--or--w", "DOOZER_ROSECRET=r"}, []string{"w2", "w"}},
		{[]string{"DOOZER_PEERSECRET=p2--or--p", "DOOZER_RWSECRET=w2--or--w"}, []string{"p2", "p"}},
		{[]string{"DOOZER_PEERSECRET=p--or--w", "DOOZER_RWSECRET=w"}, []string{"p", "w"}},
		{[]string{"DOOZER_RWSECRET=w--or-none"}, []string{"w", ""}},
	} {
		o := configIn(t, c.env, false)
		secret, old := o.memberSecret()
		assert.Equal(t, c.want, append([]string{secret}, old...))
	}
}

// configIn returns a valid Config for an environment. With tls, clients need certificates.
func configIn(t *testing.T, environ []string, tls bool) *Config {
	t.Helper()
	o := Defaults()
	if tls {
		o.TLSCert, o.TLSKey, o.TLSCA, o.TLSClients = "c", "k", "a", true
	}
	o.ReadEnvironment(func(name string) string {
		for _, entry := range environ {
			if value, ok := strings.CutPrefix(entry, name+"="); ok {
				return value
			}
		}
		return ""
	})
	assert.Equal(t, nil, o.Validate())
	return &o
}

func TestSecretNotices(t *testing.T) {
	for _, c := range []struct {
		env  []string
		tls  bool
		want []string
	}{
		{nil, false, nil},
		{[]string{"DOOZER_RWSECRET=w", "DOOZER_ROSECRET=r", "DOOZER_PEERSECRET=p", "DOOZER_URI=doozer:?sk=w"}, false, nil},
		{[]string{"DOOZER_RWSECRET=s", "DOOZER_ROSECRET=s"}, false, nil}, // one for both is asked for like this
		{[]string{"DOOZER_RWSECRET="}, false, []string{"DOOZER_RWSECRET is set but empty: everybody may write"}},
		{[]string{"DOOZER_RWSECRET="}, true, []string{"DOOZER_RWSECRET is set but empty: everybody with a certificate may write"}},
		{[]string{"DOOZER_RWSECRET=w", "DOOZER_ROSECRET=", "DOOZER_PEERSECRET="}, false, []string{
			"DOOZER_ROSECRET is set but empty: everybody may read",
			"DOOZER_PEERSECRET is set but empty: members prove DOOZER_RWSECRET instead, so every client that may write can become a member",
		}},
		{[]string{"DOOZER_PEERSECRET="}, false, []string{"DOOZER_PEERSECRET is set but empty: every process can become a member"}},
		{[]string{"DOOZER_PEERSECRET="}, true, []string{"DOOZER_PEERSECRET is set but empty: a process needs only a certificate for its address to become a member"}},
		{[]string{"DOOZER_RWSECRET=w--or-none"}, false, []string{"DOOZER_RWSECRET ends in --or-none, so no secret is needed: everybody may write"}},
		{[]string{`DOOZER_RWSECRET="w"`, "DOOZER_ROSECRET=r\r"}, false, []string{
			"DOOZER_RWSECRET is in quotes, which are a part of it, so clients need it like that",
			"DOOZER_ROSECRET ends with a carriage return, as lines of Windows do, so clients need it like that",
		}},
		{[]string{"DOOZER_RWSECRET=w--or--v"}, false, []string{
			"DOOZER_RWSECRET holds two secrets, and both are accepted: remove the old one when nobody needs it",
		}},
		{[]string{"DOOZER_RW_SECRET=w", "Doozerd_Secret=s", "MY_DOOZER_SECRET=s"}, false, []string{
			`"DOOZER_RW_SECRET" is no variable of doozerd: secrets are in DOOZER_RWSECRET, DOOZER_ROSECRET and DOOZER_PEERSECRET`,
			`"Doozerd_Secret" is no variable of doozerd: secrets are in DOOZER_RWSECRET, DOOZER_ROSECRET and DOOZER_PEERSECRET`,
		}},
		{[]string{"DOOZER_RWSECRET=w", "DOOZER_ROSECRET=r--or--w"}, false, []string{
			"DOOZER_ROSECRET holds two secrets, and both are accepted: remove the old one when nobody needs it",
			"DOOZER_ROSECRET and DOOZER_RWSECRET have a secret in common: clients that have it for reading may also write",
		}},
	} {
		o := configIn(t, c.env, c.tls)
		got := warning.Texts(o.notices(c.env))
		assert.Equal(t, strings.Join(c.want, "\n"), strings.Join(got, "\n"))
	}
}

// An operator who has silenced the alert for open reads must still learn of open writes.
func TestKindsOfSecretNotices(t *testing.T) {
	for env, want := range map[string]string{
		"DOOZER_RWSECRET=w--or-none":                 "open_writes",
		"DOOZER_RWSECRET=w DOOZER_ROSECRET=":         "open_reads",
		"DOOZER_RWSECRET=w--or--v":                   "secrets",
		"DOOZER_RWSECRET=w DOOZER_ROSECRET=r--or--w": "secrets open_writes",
	} {
		environ := strings.Fields(env)
		var kinds []string
		for _, w := range configIn(t, environ, false).notices(environ) {
			kinds = append(kinds, w.Kind)
		}
		assert.Equal(t, want, strings.Join(kinds, " "), env)
	}
}
