package web

import (
	"slices"
	"strings"
	"unicode"

	"github.com/ha/doozerd/internal/keyspace/etcdfile"
)

// A mask keeps a value off the screen until the reader asks for it. It is no access control.
var (
	secretParts = []string{"password", "passwd", "passphrase", "secret", "token", "credential", "apikey", "accesskey", "privatekey", "signingkey", "encryptionkey"}
	secretEnds  = []string{"key", "pass", "pwd", "pw", "dsn"} // as the last word of a name
	secretDirs  = []string{"secret", "secrets", "passwords", "credentials", "tokens"}
)

// looksSecret reports whether the path of a file, or its etcd key, suggests that the value is a secret.
func looksSecret(p string) bool {
	if key, ok := etcdfile.KeyAt(p); ok {
		p = key
	}
	return isSecretName(base(p)) ||
		slices.ContainsFunc(strings.Split(strings.ToLower(p), "/"), func(dir string) bool { return slices.Contains(secretDirs, dir) })
}

func isSecretName(name string) bool {
	lower := strings.ToLower(name)
	return slices.Contains(secretEnds, strings.ToLower(lastWord(name))) ||
		slices.ContainsFunc(secretParts, func(part string) bool { return strings.Contains(lower, part) })
}

// lastWord returns the last word of a name such as db_pass or signingKey.
func lastWord(name string) string {
	word := name[1+strings.LastIndexFunc(name, func(r rune) bool { return r < unicode.MaxASCII && !unicode.IsLetter(r) }):]
	capital := strings.LastIndexFunc(word, unicode.IsUpper)
	if capital > 0 && strings.ContainsFunc(word[capital:], unicode.IsLower) {
		return word[capital:]
	}
	return word
}

// fileRow returns the row of a file. A row never has the value of a secret, so lists and frames do not carry it.
func fileRow(p, name string, rev int64, body []byte) *row {
	r := &row{Name: name, Rev: rev, Size: len(body), Masked: len(body) > 0 && looksSecret(p)}
	if !r.Masked {
		r.preview = previewOf(body, MaxPreview, MaxHexPreview)
	}
	if r.Redacted != "" {
		r.Text, r.Redacted = r.Redacted, ""
	}
	return r
}
