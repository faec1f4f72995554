package transfer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// This file copies the users and roles of a running etcd, and keeps its data from becoming public.

// accounts are the users and roles to copy.
type accounts struct {
	users []access.User
	roles []access.Role

	// What the cluster lacks of them.
	changes         []accountChange
	withoutPassword []string
}

type accountChange struct {
	what string // for errors
	path string // wire.UsersPath or wire.RolesPath
	rev  int64
	body []byte
}

// checkCluster returns an error unless the cluster can take keys, and protects them if the source does.
func (im *etcdImporter) checkCluster(ctx context.Context, cl *client.Client) error {
	var info wire.UsersInfo
	body, _, err := cl.Get(ctx, wire.UsersPath, client.Now)
	switch {
	case errors.Is(err, client.ErrPermission):
		return console.Advise(err, "To import a running etcd, use the administrator's secret, DOOZER_RWSECRET, or the token of an administrator.")
	case err != nil:
		return err
	case json.Unmarshal(body, &info) != nil:
		return errors.New("the server knows no users: upgrade it first")
	case statusOf(ctx, cl).Level < store.LevelKeys:
		return errors.New("the cluster is not at level 3: run doozer upgrade first")
	case !info.AnonymousReads:
	case im.from.HasAuthentication():
		return console.Advise(errors.New("nothing was written: etcd needs a password, but anybody may read this cluster"),
			"Start all members with DOOZER_RWSECRET and DOOZER_ROSECRET.")
	case im.from.WantsCertificate() && !im.options.NeedsCertificate(ctx):
		return console.Advise(errors.New("nothing was written: etcd needs a client certificate, but anybody may read this cluster"),
			"Start all members with DOOZER_RWSECRET and DOOZER_ROSECRET, or with -tlsclients.")
	}
	im.takesUsers = !info.AnonymousReads
	if !im.DryRun {
		RecordLevel(ctx, cl)
	}
	return nil
}

func (im *etcdImporter) readAccounts(ctx context.Context) error {
	users, err := im.from.Users(ctx)
	if err != nil {
		return err
	}
	roles, err := im.from.Roles(ctx)
	if err != nil {
		return err
	}
	if !im.takesUsers && len(users)+len(roles) > 0 {
		im.Console.Warn("not copied: %d users and %d roles, because neither etcd nor this cluster has authentication", len(users), len(roles))
		return nil
	}
	isUnfit := func(what string, err error) bool {
		if err != nil {
			im.refuse(sourceFile{path: what}, err.Error())
		}
		return err != nil
	}
	im.accounts.roles = slices.DeleteFunc(roles, func(r access.Role) bool { return isUnfit("role "+r.Name, r.Validate()) })
	im.accounts.users = slices.DeleteFunc(users, func(u access.User) bool { return isUnfit("user "+u.Name, u.Validate()) })
	return nil
}

// planAccounts finds what the cluster lacks. It takes no right from anybody: a user that exists only gets more roles.
func (im *etcdImporter) planAccounts(ctx context.Context, cl *client.Client) error {
	a := &im.accounts
	a.changes, a.withoutPassword = nil, nil
	for _, role := range a.roles {
		body, rev, err := cl.Get(ctx, access.RolePath(role.Name), client.Now)
		if err != nil {
			return err
		}
		if rev == client.Missing {
			body, _ = json.Marshal(role) // cannot fail for plain values
			a.changes = append(a.changes, accountChange{"role " + role.Name, wire.RolesPath, rev, body})
		} else if present, err := access.ParseRole(body); err != nil || !isSameRules(present.Rules, role.Rules) {
			return console.Advise(fmt.Errorf("nothing was written: the cluster has a role %s with other permissions", console.Printable(role.Name)),
				"Delete it there with etcdctl role delete, and repeat the command.")
		}
	}
	for _, user := range a.users {
		body, rev, err := cl.Get(ctx, access.UserPath(user.Name), client.Now)
		merged := access.User{Name: user.Name, Certificate: true} // as in etcd
		if err == nil && rev != client.Missing {
			merged, err = access.ParseUser(body)
		}
		if err != nil {
			return err
		}
		before := len(merged.Roles)
		merged.Roles = slices.Compact(slices.Sorted(slices.Values(slices.Concat(merged.Roles, user.Roles))))
		if rev == client.Missing || len(merged.Roles) != before {
			a.changes = append(a.changes, accountChange{"user " + user.Name, wire.UsersPath, rev, merged.Marshal()})
		}
		if merged.Password == "" && merged.Token == "" {
			a.withoutPassword = append(a.withoutPassword, user.Name)
		}
	}
	return nil
}

func isSameRules(a, b []access.Rule) bool {
	includes := func(all, some []access.Rule) bool {
		return !slices.ContainsFunc(some, func(s access.Rule) bool {
			return !slices.ContainsFunc(all, func(r access.Rule) bool { return r.SameTarget(s) && r.Read == s.Read && r.Write == s.Write })
		})
	}
	return includes(a, b) && includes(b, a)
}

func (im *etcdImporter) writeAccounts(ctx context.Context, cl *client.Client) error {
	for _, c := range im.accounts.changes {
		if _, err := cl.Set(ctx, c.path, c.rev, c.body); err != nil {
			return fmt.Errorf("%s: %w", console.Printable(c.what), err)
		}
	}
	return nil
}

// verifyAccounts returns an error if the cluster still lacks something.
func (im *etcdImporter) verifyAccounts(ctx context.Context, cl *client.Client) error {
	if err := im.planAccounts(ctx, cl); err != nil {
		return err
	}
	if changes := im.accounts.changes; len(changes) > 0 {
		return fmt.Errorf("%s was changed in the cluster meanwhile: repeat the command", console.Printable(changes[0].what))
	}
	return nil
}

func (im *etcdImporter) warnOfPasswords() {
	if names := im.accounts.withoutPassword; len(names) > 0 {
		im.Console.Warn("not copied: passwords, which etcd does not show. Use etcdctl user passwd for those who need one: %s",
			console.Printable(strings.Join(names, ", ")))
	}
}
