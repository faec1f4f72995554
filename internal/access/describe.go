package access

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/keyspace/etcdfile"
)

// This file tells a user what it may do, so that a page offers only that. It also tells an administrator how rights
// have changed.

// Describe returns the rights of the caller's user in words.
func (r *Rights) Describe() string {
	if r.IsAdmin() {
		return "administrator"
	}
	var all []string
	if r.level == Reader {
		all = append(all, "read everything")
	}
	if r.user != nil {
		for _, rule := range r.user.rules {
			all = append(all, rule.describe())
		}
	}
	if all == nil {
		return "no rights"
	}
	return strings.Join(all, ", ")
}

func (r Rule) describe() string {
	verb := "read"
	if r.Write {
		verb = "write"
	}
	switch {
	case r.Path != "":
		return verb + " " + r.Path
	case len(r.End) == 0:
		return fmt.Sprintf("%s the key %q", verb, r.Key)
	}
	return fmt.Sprintf("%s the keys from %q to %q", verb, r.Key, r.End)
}

// WritablePaths returns the files and directories that a user may write. A path that ends in * stands for all that begin
// like it; for a range of keys that is no prefix, these are too many. The result is nil for an administrator, and for a
// caller that may write nothing.
func (r *Rights) WritablePaths() []string {
	if r.IsAdmin() || r.user == nil {
		return nil
	}
	writes := &r.user.writes
	paths := slices.Concat(writes.roots, writes.keyFiles)
	for _, keys := range writes.otherKeys {
		paths = append(paths, etcdfile.Dir+etcdfile.Name([]byte(keys.prefix()))+"*")
	}
	return paths
}

// DescribeChange says what a change of the file of a user or a role has done. It returns "" for other files. A value is
// nil if there is no file. The text has nothing of a token or a password.
func DescribeChange(path string, before, after []byte) string {
	kind := "user"
	switch {
	case strings.HasPrefix(path, RoleDir):
		kind = "role"
	case !strings.HasPrefix(path, UserDir):
		return ""
	}
	old, _ := ParseUser(before) // a role has some fields of a user
	now, _ := ParseUser(after)
	gained, lost := now.rightsBeyond(&old), old.rightsBeyond(&now)
	var parts []string
	add := func(applies bool, text string) {
		if applies {
			parts = append(parts, text)
		}
	}
	add(before == nil && after != nil, "created")
	add(before != nil && after == nil, "deleted")
	add(gained != "", "granted "+gained)
	add(lost != "", "revoked "+lost)
	if before != nil && after != nil {
		add(old.Token != now.Token, "token changed")
		add(old.Password != now.Password, "password changed")
		add(len(parts) == 0 && old.OldToken != now.OldToken, "old token ended")
	}
	if len(parts) == 0 {
		return ""
	}
	return fmt.Sprintf("%s %s: %s", kind, cmp.Or(now.Name, old.Name), strings.Join(parts, "; "))
}

// rightsBeyond lists what u has, and other lacks.
func (u *User) rightsBeyond(other *User) string {
	theirs := other.rightsInWords()
	isShared := func(right string) bool { return slices.Contains(theirs, right) }
	return strings.Join(slices.DeleteFunc(u.rightsInWords(), isShared), ", ")
}

func (u *User) rightsInWords() (all []string) {
	for _, rule := range u.Rules {
		all = append(all, rule.describe())
	}
	for _, role := range u.Roles {
		if role == RootRole {
			all = append(all, "administrator")
		} else {
			all = append(all, "the role "+role)
		}
	}
	if u.Certificate {
		all = append(all, "sign-in by certificate")
	}
	return all
}
