package peer

import (
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/peer/link"
	"github.com/ha/doozerd/peer/membership"
	"github.com/ha/doozerd/store"
)

// This file keeps a cluster with users closed when all its nodes are started without their secrets, as from another
// shell after a power cut. The tree records what has needed a secret. Only a node that has the secret lowers that record.

// asked returns what the node has a secret for, and for what of that it requires one.
func asked(a *link.Asks) (has, requires access.Protection) {
	hasOne := func(secrets []string) bool {
		return slices.ContainsFunc(secrets, func(s string) bool { return s != "" })
	}
	has = access.Protection{Reading: hasOne(a.Read), Writing: hasOne(a.Write)}
	requires.Writing = has.Writing && !slices.Contains(a.Write, "")
	requires.Reading = has.Reading && !slices.Contains(a.Read, "") && requires.Writing
	return has, requires
}

// recordProtection stores what this node requires, once there are users. It does so only once, or nodes would overwrite
// each other while an operator changes their secrets in turn.
func (c *Core) recordProtection() {
	if c.config.Asks == nil {
		return
	}
	tree := c.store.Snapshot()
	if access.CountUsers(tree) == 0 {
		c.protectionRecorded = false
		return
	}
	if c.protectionRecorded || !c.Writable() {
		return
	}
	has, wanted := asked(c.config.Asks)
	recorded, rev := access.RecordedProtection(tree)
	if !has.Reading {
		wanted.Reading = recorded.Reading
	}
	if !has.Writing || rev != store.Missing && wanted.String() == recorded.String() {
		c.protectionRecorded = true
		return
	}
	c.members.Request(store.Mutation{Op: store.Set, Path: access.ProtectionPath, Guard: rev, Body: []byte(wanted.String())})
}

// A tokenSearch says whether one of a number of users had a token. It spares each request the search.
type tokenSearch struct {
	users int
	found bool
}

// missingSecrets returns what has needed a secret in the cluster, while this node has none for it. Any goroutine may
// call it.
func (e *environment) missingSecrets() access.Protection {
	if e.config.Asks == nil {
		return access.Protection{}
	}
	tree := e.store.Snapshot()
	users := access.CountUsers(tree)
	if users == 0 {
		return access.Protection{}
	}
	has, _ := asked(e.config.Asks)
	needed, rev := access.RecordedProtection(tree)
	if rev == store.Missing && !has.Writing {
		search := e.tokens.Load()
		if search == nil || search.users != users {
			search = &tokenSearch{users, access.HasTokens(tree)}
			e.tokens.Store(search)
		}
		needed = access.Protection{Reading: search.found, Writing: search.found} // nothing tells whether reading was open
	}
	return access.Protection{Reading: needed.Reading && !has.Reading, Writing: needed.Writing && !has.Writing}
}

// addMissingSecrets reports the variables that this node lacks. It also logs them, once.
func (e *environment) addMissingSecrets(s *membership.Status) {
	missing := e.missingSecrets()
	var variables []string
	if missing.Writing {
		variables = append(variables, "DOOZER_RWSECRET")
	}
	if missing.Reading {
		variables = append(variables, "DOOZER_ROSECRET")
	}
	if len(variables) == 0 {
		return
	}
	names := strings.Join(variables, " and ")
	text := "clients without a token are refused: the users of this cluster were protected by a secret, and this node was started without " + names
	s.Add(membership.Problem{Text: text, Urgent: true, Steps: []membership.Step{
		{Text: "start doozerd again with " + names},
		{Text: "or, to give a secret up, start it once with SECRET--or-none as the value"},
	}})
	e.missingSecretsLog.Do(func() { e.log.Error(text) })
}
