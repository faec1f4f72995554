package etcd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/store"
)

// This file serves etcd's users and roles from those of package access. The secrets decide whether authentication is
// enabled. The role root makes a user an administrator, whether or not anybody has added that role.

// ownRole begins the name of a role that shows what doozer grant has given to one user. It cannot be changed here.
const ownRole = "user:"

var (
	errNoSecret = status.Error(codes.FailedPrecondition, "doozerd: to enable authentication, start all members with DOOZER_RWSECRET and DOOZER_ROSECRET")
	errSecret   = status.Error(codes.FailedPrecondition, "doozerd: to disable authentication, start all members without DOOZER_RWSECRET")
	errOwnRole  = status.Error(codes.InvalidArgument, "doozerd: roles that begin with "+ownRole+" are changed by doozer grant and doozer revoke")
	errHashed   = status.Error(codes.InvalidArgument, "doozerd: it takes no hashed passwords")

	userFiles = store.MustParseGlob(access.UserDir + "*")
	roleFiles = store.MustParseGlob(access.RoleDir + "*")
)

// AuthStatus reports whether clients need a secret.
func (s *service) AuthStatus(context.Context, *pb.AuthStatusRequest) (*pb.AuthStatusResponse, error) {
	return &pb.AuthStatusResponse{Header: s.headerNow(), Enabled: s.auth.Anonymous() < access.Admin}, nil
}

// AuthEnable succeeds if clients need a secret already.
func (s *service) AuthEnable(context.Context, *pb.AuthEnableRequest) (*pb.AuthEnableResponse, error) {
	if s.auth.Anonymous() == access.Admin {
		return nil, errNoSecret
	}
	return &pb.AuthEnableResponse{Header: s.headerNow()}, nil
}

// AuthDisable succeeds if clients need no secret.
func (s *service) AuthDisable(context.Context, *pb.AuthDisableRequest) (*pb.AuthDisableResponse, error) {
	if s.auth.Anonymous() < access.Admin {
		return nil, errSecret
	}
	return &pb.AuthDisableResponse{Header: s.headerNow()}, nil
}

// latest returns a tree with everything that was decided before the call.
func (s *service) latest(ctx context.Context) (*store.Snapshot, error) {
	err := s.barrier(ctx)
	return s.store.Snapshot(), err
}

func userIn(tree *store.Snapshot, name string) (u access.User, rev int64, err error) {
	body, rev, _ := tree.Get(access.UserPath(name))
	if u, err = access.ParseUser(body); err != nil {
		return u, rev, rpctypes.ErrGRPCUserNotFound
	}
	return u, rev, nil
}

func roleIn(tree *store.Snapshot, name string) (r access.Role, rev int64, err error) {
	body, rev, _ := tree.Get(access.RolePath(name))
	if name == access.RootRole && rev == store.Missing {
		return access.Role{Name: name}, rev, nil
	}
	if r, err = access.ParseRole(body); err != nil {
		return r, rev, rpctypes.ErrGRPCRoleNotFound
	}
	return r, rev, nil
}

// A usersChange returns a mutation of a user or a role, and the context with which to propose it.
type usersChange func(context.Context, *store.Snapshot) (context.Context, store.Mutation, error)

// change proposes what decide makes of the latest tree, until no other change comes between.
func (s *service) change(ctx context.Context, decide usersChange) error {
	for {
		tree, err := s.latest(ctx)
		if err != nil {
			return err
		}
		rights := s.rightsOf(ctx)
		if !rights.IsAdmin() { // not any more
			return rpctypes.ErrGRPCPermissionDenied
		}
		proposing, m, err := decide(rights.Context(ctx), tree)
		if err == nil {
			_, err = await(ctx, func(done func(any, error)) {
				if err := s.config.Node.Propose(proposing, m, func(e store.Event, err error) { done(nil, cmp.Or(err, e.Err)) }); err != nil {
					done(nil, err)
				}
			})
		}
		switch {
		case errors.Is(err, store.ErrRevMismatch), errors.Is(err, store.ErrRevoked):
		case backend.IsForbidden(err):
			return status.Error(codes.FailedPrecondition, "doozerd: "+err.Error())
		default:
			return nodeError(err)
		}
	}
}

// changeUser stores what edit makes of a user that exists.
func (s *service) changeUser(ctx context.Context, name string, edit func(*store.Snapshot, *access.User) error) error {
	return s.change(ctx, func(ctx context.Context, tree *store.Snapshot) (context.Context, store.Mutation, error) {
		u, rev, err := userIn(tree, name)
		if err == nil {
			err = edit(tree, &u)
		}
		if err != nil {
			return nil, store.Mutation{}, err
		}
		return s.rightsOf(ctx).PutUser(ctx, tree, u, rev)
	})
}

// remove deletes the file of a user or a role.
func (s *service) remove(ctx context.Context, path string, missing error) error {
	return s.change(ctx, func(ctx context.Context, tree *store.Snapshot) (context.Context, store.Mutation, error) {
		if rev, _ := tree.Stat(path); rev > store.Missing {
			return ctx, store.Mutation{Op: store.Del, Path: path, Guard: rev}, nil
		}
		return nil, store.Mutation{}, missing
	})
}

// UserAdd creates a user. One without a password is named only by its certificate.
func (s *service) UserAdd(ctx context.Context, r *pb.AuthUserAddRequest) (*pb.AuthUserAddResponse, error) {
	u := access.User{Name: r.Name, Certificate: r.Options.GetNoPassword()}
	if r.Name == "" {
		return nil, rpctypes.ErrGRPCUserEmpty
	}
	if !u.Certificate {
		if err := setPassword(&u, r.Password, r.HashedPassword); err != nil {
			return nil, err
		}
	}
	err := s.change(ctx, func(ctx context.Context, tree *store.Snapshot) (context.Context, store.Mutation, error) {
		if rev, _ := tree.Stat(access.UserPath(r.Name)); rev != store.Missing {
			return nil, store.Mutation{}, rpctypes.ErrGRPCUserAlreadyExist
		}
		return s.rightsOf(ctx).PutUser(ctx, tree, u, store.Missing)
	})
	return &pb.AuthUserAddResponse{Header: s.headerNow()}, err
}

func setPassword(u *access.User, password, hashed string) error {
	switch {
	case password == "" && hashed != "":
		return errHashed
	case password == "":
		return status.Error(codes.InvalidArgument, "doozerd: the password is empty")
	}
	return u.SetPassword(password)
}

// UserChangePassword replaces the password of a user, and its token if it has one.
func (s *service) UserChangePassword(ctx context.Context, r *pb.AuthUserChangePasswordRequest) (*pb.AuthUserChangePasswordResponse, error) {
	var hashed access.User
	if err := setPassword(&hashed, r.Password, r.HashedPassword); err != nil {
		return nil, err
	}
	err := s.changeUser(ctx, r.Name, func(_ *store.Snapshot, u *access.User) error {
		if !u.HasPassword(r.Password) { // a new salt would end all sign-ins
			u.Password = hashed.Password
		}
		u.Token, u.OldToken, u.OldUntil = "", "", time.Time{}
		return nil
	})
	return &pb.AuthUserChangePasswordResponse{Header: s.headerNow()}, err
}

// UserDelete is doozer revoke.
func (s *service) UserDelete(ctx context.Context, r *pb.AuthUserDeleteRequest) (*pb.AuthUserDeleteResponse, error) {
	err := s.remove(ctx, access.UserPath(r.Name), rpctypes.ErrGRPCUserNotFound)
	return &pb.AuthUserDeleteResponse{Header: s.headerNow()}, err
}

// UserGet returns the roles of a user.
func (s *service) UserGet(ctx context.Context, r *pb.AuthUserGetRequest) (*pb.AuthUserGetResponse, error) {
	tree, err := s.latest(ctx)
	if err != nil {
		return nil, err
	}
	u, _, err := userIn(tree, r.Name)
	if len(u.Rules) > 0 {
		u.Roles = append(u.Roles, ownRole+u.Name)
	}
	return &pb.AuthUserGetResponse{Header: s.headerNow(), Roles: u.Roles}, err
}

func usersIn(tree *store.Snapshot) (users []access.User) {
	for e := range tree.All(userFiles) {
		if u, err := access.ParseUser(e.Body); err == nil {
			users = append(users, u)
		}
	}
	return users
}

// UserList returns the names of all users.
func (s *service) UserList(ctx context.Context, _ *pb.AuthUserListRequest) (*pb.AuthUserListResponse, error) {
	tree, err := s.latest(ctx)
	resp := &pb.AuthUserListResponse{Header: s.headerNow()}
	for _, u := range usersIn(tree) {
		resp.Users = append(resp.Users, u.Name)
	}
	slices.Sort(resp.Users)
	return resp, err
}

// checkRole returns an error for a role that cannot be created, changed or granted.
func checkRole(name string) error {
	switch {
	case name == "":
		return rpctypes.ErrGRPCRoleEmpty
	case strings.HasPrefix(name, ownRole):
		return errOwnRole
	}
	return nil
}

// UserGrantRole gives a role to a user.
func (s *service) UserGrantRole(ctx context.Context, r *pb.AuthUserGrantRoleRequest) (*pb.AuthUserGrantRoleResponse, error) {
	err := s.changeUser(ctx, r.User, func(tree *store.Snapshot, u *access.User) error {
		_, _, err := roleIn(tree, r.Role)
		u.Roles = slices.Compact(slices.Sorted(slices.Values(append(u.Roles, r.Role))))
		return cmp.Or(checkRole(r.Role), err)
	})
	return &pb.AuthUserGrantRoleResponse{Header: s.headerNow()}, err
}

// UserRevokeRole takes a role from a user.
func (s *service) UserRevokeRole(ctx context.Context, r *pb.AuthUserRevokeRoleRequest) (*pb.AuthUserRevokeRoleResponse, error) {
	err := s.takeRole(ctx, r.Name, r.Role)
	return &pb.AuthUserRevokeRoleResponse{Header: s.headerNow()}, err
}

func (s *service) takeRole(ctx context.Context, user, role string) error {
	return s.changeUser(ctx, user, func(_ *store.Snapshot, u *access.User) error {
		i := slices.Index(u.Roles, role)
		if i < 0 {
			return cmp.Or(checkRole(role), rpctypes.ErrGRPCRoleNotGranted)
		}
		u.Roles = slices.Delete(u.Roles, i, i+1)
		return nil
	})
}

// eachUserOf calls change for each user that has a role. It is no error if a user has gone, or lost the role, meanwhile.
func (s *service) eachUserOf(ctx context.Context, role string, change func(user string) error) error {
	tree, err := s.latest(ctx)
	for _, u := range usersIn(tree) {
		if err == nil && slices.Contains(u.Roles, role) {
			if err = change(u.Name); err == rpctypes.ErrGRPCUserNotFound || err == rpctypes.ErrGRPCRoleNotGranted {
				err = nil
			}
		}
	}
	return err
}

// RoleAdd creates a role without rules.
func (s *service) RoleAdd(ctx context.Context, r *pb.AuthRoleAddRequest) (*pb.AuthRoleAddResponse, error) {
	err := s.change(ctx, func(ctx context.Context, tree *store.Snapshot) (context.Context, store.Mutation, error) {
		if rev, _ := tree.Stat(access.RolePath(r.Name)); rev > store.Missing {
			return nil, store.Mutation{}, rpctypes.ErrGRPCRoleAlreadyExist
		}
		m, err := s.rightsOf(ctx).PutRole(access.Role{Name: r.Name}, store.Missing)
		return ctx, m, cmp.Or(checkRole(r.Name), err)
	})
	return &pb.AuthRoleAddResponse{Header: s.headerNow()}, err
}

// RoleDelete takes a role from its users, and deletes it.
func (s *service) RoleDelete(ctx context.Context, r *pb.AuthRoleDeleteRequest) (*pb.AuthRoleDeleteResponse, error) {
	if r.Role == access.RootRole && s.auth.Anonymous() < access.Admin {
		return nil, rpctypes.ErrGRPCInvalidAuthMgmt
	}
	err := s.eachUserOf(ctx, r.Role, func(user string) error { return s.takeRole(ctx, user, r.Role) })
	if err == nil {
		err = s.remove(ctx, access.RolePath(r.Role), cmp.Or(checkRole(r.Role), rpctypes.ErrGRPCRoleNotFound))
	}
	return &pb.AuthRoleDeleteResponse{Header: s.headerNow()}, err
}

// RoleGet returns the rules of a role as ranges of keys.
func (s *service) RoleGet(ctx context.Context, r *pb.AuthRoleGetRequest) (*pb.AuthRoleGetResponse, error) {
	tree, err := s.latest(ctx)
	if err != nil {
		return nil, err
	}
	role, _, err := roleIn(tree, r.Role)
	if name, isOwn := strings.CutPrefix(r.Role, ownRole); isOwn {
		if u, _, missing := userIn(tree, name); missing == nil {
			role.Rules, err = u.Rules, nil
		}
	}
	resp := &pb.AuthRoleGetResponse{Header: s.headerNow()}
	if r.Role == access.RootRole {
		resp.Perm = []*authpb.Permission{{PermType: authpb.Permission_READWRITE, RangeEnd: []byte{0}}}
		return resp, nil
	}
	for _, rule := range role.Rules {
		for _, keys := range rule.KeyRules() {
			resp.Perm = append(resp.Perm, permissionOf(keys))
		}
	}
	return resp, err
}

func permissionOf(r access.Rule) *authpb.Permission {
	p := &authpb.Permission{Key: r.Key, RangeEnd: r.End, PermType: authpb.Permission_READWRITE}
	switch {
	case !r.Write:
		p.PermType = authpb.Permission_READ
	case !r.Read:
		p.PermType = authpb.Permission_WRITE
	}
	return p
}

// RoleList returns the names of all roles.
func (s *service) RoleList(ctx context.Context, _ *pb.AuthRoleListRequest) (*pb.AuthRoleListResponse, error) {
	tree, err := s.latest(ctx)
	resp := &pb.AuthRoleListResponse{Header: s.headerNow()}
	for e := range tree.All(roleFiles) {
		if role, err := access.ParseRole(e.Body); err == nil {
			resp.Roles = append(resp.Roles, role.Name)
		}
	}
	if slices.ContainsFunc(usersIn(tree), func(u access.User) bool { return u.IsAdmin() }) {
		resp.Roles = append(resp.Roles, access.RootRole)
	}
	slices.Sort(resp.Roles)
	resp.Roles = slices.Compact(resp.Roles)
	return resp, err
}

// RoleGrantPermission adds a rule to a role, or replaces the one for the same range.
func (s *service) RoleGrantPermission(ctx context.Context, r *pb.AuthRoleGrantPermissionRequest) (*pb.AuthRoleGrantPermissionResponse, error) {
	if r.Perm == nil {
		return nil, rpctypes.ErrGRPCPermissionNotGiven
	}
	kind := r.Perm.PermType
	rule := access.Rule{
		Key: r.Perm.Key, End: r.Perm.RangeEnd,
		Read:  kind == authpb.Permission_READ || kind == authpb.Permission_READWRITE,
		Write: kind == authpb.Permission_WRITE || kind == authpb.Permission_READWRITE,
	}
	err := s.replaceRule(ctx, r.Name, rule, true)
	return &pb.AuthRoleGrantPermissionResponse{Header: s.headerNow()}, err
}

// RoleRevokePermission removes the rule for a range from a role.
func (s *service) RoleRevokePermission(ctx context.Context, r *pb.AuthRoleRevokePermissionRequest) (*pb.AuthRoleRevokePermissionResponse, error) {
	err := s.replaceRule(ctx, r.Role, access.Rule{Key: r.Key, End: r.RangeEnd}, false)
	return &pb.AuthRoleRevokePermissionResponse{Header: s.headerNow()}, err
}

// replaceRule removes the rule of a role that has the target of rule, and may add rule. If the role loses a right, the
// writes of its users that are under way fail.
func (s *service) replaceRule(ctx context.Context, name string, rule access.Rule, add bool) error {
	loses := false
	err := s.change(ctx, func(ctx context.Context, tree *store.Snapshot) (context.Context, store.Mutation, error) {
		role, rev, err := roleIn(tree, name)
		i := slices.IndexFunc(role.Rules, rule.SameTarget)
		switch {
		case err != nil:
			return nil, store.Mutation{}, cmp.Or(checkRole(name), err)
		case i >= 0:
			loses = role.Rules[i].Read && !rule.Read || role.Rules[i].Write && !rule.Write
			role.Rules = slices.Delete(role.Rules, i, i+1)
		case !add:
			return nil, store.Mutation{}, rpctypes.ErrGRPCPermissionNotGranted
		}
		if add {
			role.Rules = append(role.Rules, rule)
		}
		m, err := s.rightsOf(ctx).PutRole(role, rev)
		return ctx, m, err
	})
	if err != nil || !loses {
		return err
	}
	return s.eachUserOf(ctx, name, func(user string) error {
		return s.change(ctx, func(ctx context.Context, tree *store.Snapshot) (context.Context, store.Mutation, error) {
			u, rev, err := userIn(tree, user)
			if err != nil {
				return nil, store.Mutation{}, err
			}
			return s.rightsOf(ctx).Restamp(ctx, tree, u, rev)
		})
	})
}
