package access

import (
	"strings"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// ProtectionPath is the file that records what needs a secret in a cluster with users. A node that is started without
// its secrets learns from it that the cluster was not open.
const ProtectionPath = ctl.AccessDir + "/protected"

// A Protection says what clients need a credential for. Who may not read may not write either.
type Protection struct{ Reading, Writing bool }

// String returns the content of the file at ProtectionPath.
func (p Protection) String() string {
	switch {
	case p.Reading:
		return "read write"
	case p.Writing:
		return "write"
	}
	return "none"
}

var userFiles = store.MustParseGlob(UserDir + "*")

// CountUsers returns how many users a tree has.
func CountUsers(tree *store.Snapshot) int {
	rev, n := tree.Stat(UserDir[:len(UserDir)-1])
	if rev != store.Dir {
		return 0
	}
	return n
}

// RecordedProtection returns the content of the file at ProtectionPath, and its rev, which may be store.Missing.
func RecordedProtection(tree *store.Snapshot) (p Protection, rev int64) {
	body, rev, _ := tree.Get(ProtectionPath)
	return Protection{Reading: strings.Contains(string(body), "read"), Writing: strings.Contains(string(body), "write")}, rev
}

// HasTokens reports whether a user has a token. Only a cluster with a secret for writing gives out tokens, so this
// stands in for the record, which release 1.3.0 does not write.
func HasTokens(tree *store.Snapshot) bool {
	for file := range tree.All(userFiles) {
		if u, err := ParseUser(file.Body); err == nil && u.Token != "" {
			return true
		}
	}
	return false
}
