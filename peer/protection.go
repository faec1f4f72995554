package peer

import (
	"strings"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/peer/internal/core"
	"github.com/ha/doozerd/store"
)

// A tokenSearch says whether one of a number of users had a token. It spares each request the search.
type tokenSearch struct {
	users int
	found bool
}

// missingSecrets returns what has needed a secret in the cluster, while this node has none for it. Any goroutine may
// call it.
func (e *nodeState) missingSecrets() access.Protection {
	if e.config.Asks == nil {
		return access.Protection{}
	}
	tree := e.store.Snapshot()
	users := access.CountUsers(tree)
	if users == 0 {
		return access.Protection{}
	}
	has, _ := core.SecretsAsked(e.config.Asks)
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
func (e *nodeState) addMissingSecrets(s *clusterstatus.Status) {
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
	s.Add(clusterstatus.Problem{Text: text, Urgent: true, Steps: []clusterstatus.Step{
		{Text: "start doozerd again with " + names},
		{Text: "or, to remove a secret, start the node once with SECRET--or-none as the value"},
	}})
	e.missingSecretsLog.Do(func() { e.log.Error(text) })
}
