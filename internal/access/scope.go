package access

import (
	"slices"
	"strconv"
	"strings"

	"github.com/ha/doozerd/store"
)

// A Scope is the part of a cluster that a caller may use. A nil Scope is the whole cluster. Servers send it for
// wire.ScopePath, and backups record it, as JSON.
type Scope struct {
	User  string `json:"user,omitempty"`
	Rules []Rule `json:"rules,omitempty"` // none: a file of release 1.3.0 does not tell them
}

// Scope returns what the caller may use of a tree.
func (r *Rights) Scope(tree *store.Snapshot) *Scope {
	if r.IsAdmin() || r.level == Reader && CountUsers(tree) == 0 {
		return nil
	}
	s := &Scope{User: r.User()}
	if r.level == Reader {
		s.Rules = []Rule{{Path: "/", Read: true}}
	}
	if r.user != nil {
		s.Rules = append(s.Rules, r.user.rules...)
	}
	return s
}

// A VersionedScope also shows that a user has lost a right and got it back. Its watches have left out events meanwhile.
type VersionedScope struct {
	*Scope
	Rev int64 `json:"rev,omitempty"` // of the last change of the user or its roles
}

// VersionedScope returns [Rights.Scope] with its version.
func (r *Rights) VersionedScope(tree *store.Snapshot) VersionedScope {
	v := VersionedScope{Scope: r.Scope(tree)}
	if r.user != nil {
		for _, s := range r.user.sources {
			_, rev, _ := tree.Get(s.path)
			v.Rev = max(v.Rev, rev)
		}
	}
	return v
}

// ShowsEachChange reports whether the rights have not changed between two equal results. Those of a secret never do.
func (v VersionedScope) ShowsEachChange() bool {
	return v.Scope == nil || v.Rev > 0 || v.User == "" && !v.IsUnknown()
}

// IsUnknown reports whether s is a part of the cluster, and nothing says which.
func (s *Scope) IsUnknown() bool { return s != nil && s.User == "" && len(s.Rules) == 0 }

// Reads returns a function that reports whether s has a path outside /ctl, with all that is below it.
func (s *Scope) Reads() func(path string) bool { return s.having(func(r Rule) bool { return r.Read }) }

// Writes is Reads for the right to write.
func (s *Scope) Writes() func(path string) bool {
	return s.having(func(r Rule) bool { return r.Write })
}

// WhyNot is what [Caller.Why] says about an action outside s.
func (s *Scope) WhyNot(action string) string {
	if s.User == "" {
		return ""
	}
	return "user " + s.User + " has no right to " + action
}

func (s *Scope) having(counts func(Rule) bool) func(string) bool {
	if s == nil {
		return func(string) bool { return true }
	}
	var named scope
	for _, r := range s.Rules {
		if counts(r) {
			named.add(r)
		}
	}
	return named.has
}

// String says what can be read. It may have control characters if s comes from a file.
func (s *Scope) String() string {
	switch {
	case s == nil:
		return "all files"
	case s.IsUnknown():
		return "only the files that one user may read"
	case s.Reads()("/"):
		return "all files, but not the users"
	}
	var names []string
	for _, r := range s.Rules {
		switch {
		case !r.Read:
		case r.Path != "":
			names = append(names, r.Path)
		case len(r.End) == 0:
			names = append(names, "the key "+strconv.Quote(string(r.Key)))
		default:
			names = append(names, "the keys from "+strconv.Quote(string(r.Key))+" to "+strconv.Quote(string(r.End)))
		}
	}
	slices.Sort(names)
	return "only what " + s.User + " may read: " + strings.Join(slices.Compact(names), ", ")
}
