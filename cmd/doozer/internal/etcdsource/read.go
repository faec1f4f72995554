package etcdsource

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/keyspace"
)

// A page grows while it is small, because etcd counts all remaining keys for each one.
const (
	firstPage = 64 // keys, which fit into MaxAnswer with etcd's default limit of values
	maxPage   = 1 << 15
	pageBytes = 4 << 20
)

// A number is an integer of 64 bits, which JSON has in quotes.
type number int64

// UnmarshalJSON reads a number with or without quotes.
func (n *number) UnmarshalJSON(text []byte) error {
	i, err := strconv.ParseInt(string(bytes.Trim(text, `"`)), 10, 64)
	*n = number(i)
	return err
}

type page struct {
	Header struct{ Revision number }
	Count  number
	More   bool
	KVs    []struct {
		Key, Value     []byte
		Version, Lease number
		Created        number `json:"create_revision"`
	}
}

// Revision returns the present revision.
func (s *Source) Revision(ctx context.Context) (int64, error) {
	var p page
	if _, err := s.call(ctx, "kv/range", object{"key": []byte{0}, "count_only": true}, &p); err != nil {
		return 0, err
	}
	if p.Header.Revision <= 0 || p.Header.Revision > keyspace.MaxRevision {
		return 0, s.failure(fmt.Errorf("it reports the revision %d", p.Header.Revision))
	}
	return int64(p.Header.Revision), nil
}

// Keys calls each for all keys of a revision, in their order. They lack Path and Modified.
func (s *Source) Keys(ctx context.Context, revision int64, each func(*keyspace.Key) error) error {
	from, limit, left := []byte{0}, firstPage, number(-1)
	for {
		var p page
		size, err := s.call(ctx, "kv/range", object{"key": from, "range_end": []byte{0}, "revision": revision, "limit": limit}, &p)
		if limit > 1 && (says(err, errTooLarge.Error()) || says(err, "larger than max") || says(err, "fewer keys")) {
			limit = max(limit/8, 1)
			continue
		}
		if err != nil {
			return err
		}
		if left < 0 {
			left = p.Count
		}
		for _, kv := range p.KVs {
			if bytes.Compare(kv.Key, from) < 0 {
				return s.failure(errors.New("its keys are not in order"))
			}
			from, left = append(bytes.Clone(kv.Key), 0), left-1
			attrs := keyspace.Attrs{Created: int64(kv.Created), Version: int64(kv.Version), Lease: int64(kv.Lease)}
			if err := each(&keyspace.Key{Key: kv.Key, Value: kv.Value, Attrs: attrs}); err != nil {
				return err
			}
		}
		switch {
		case !p.More && left == 0:
			return nil
		case !p.More || len(p.KVs) == 0 || left <= 0:
			return s.failure(errors.New("it has not sent as many keys as it has counted"))
		case size < pageBytes:
			limit = min(2*limit, maxPage)
		case size > 4*pageBytes:
			limit = max(limit/2, 1)
		}
	}
}

// LeaseIDs lists the leases.
func (s *Source) LeaseIDs(ctx context.Context) (ids []int64, err error) {
	var answer struct{ Leases []struct{ ID number } }
	_, err = s.call(ctx, "lease/leases", object{}, &answer)
	for _, l := range answer.Leases {
		ids = append(ids, int64(l.ID))
	}
	return ids, err
}

// A Lease is one of etcd. The zero value is one that has ended.
type Lease struct {
	TTL int64 // in seconds
	End time.Time
}

// Lease asks for the time that a lease has left.
func (s *Source) Lease(ctx context.Context, id int64) (Lease, error) {
	var answer struct{ TTL, GrantedTTL number }
	_, err := s.call(ctx, "lease/timetolive", object{"ID": strconv.FormatInt(id, 10)}, &answer)
	if err != nil || answer.TTL < 0 || answer.GrantedTTL <= 0 {
		return Lease{}, err
	}
	ttl := min(int64(answer.GrantedTTL), keyspace.MaxTTL)
	left := min(int64(answer.TTL)+1, ttl) // etcd rounds down
	return Lease{TTL: ttl, End: time.Now().Add(time.Duration(left) * time.Second)}, nil
}

// Users returns the names and the roles of all users.
func (s *Source) Users(ctx context.Context) (users []access.User, err error) {
	var list struct{ Users []string }
	if _, err := s.call(ctx, "auth/user/list", object{}, &list); err != nil {
		return nil, err
	}
	for _, name := range list.Users {
		var user struct{ Roles []string }
		if _, err := s.call(ctx, "auth/user/get", object{"name": name}, &user); err != nil {
			return nil, err
		}
		users = append(users, access.User{Name: name, Roles: user.Roles})
	}
	return users, nil
}

// Roles returns all roles but root, which has no rules.
func (s *Source) Roles(ctx context.Context) (roles []access.Role, err error) {
	var list struct{ Roles []string }
	if _, err := s.call(ctx, "auth/role/list", object{}, &list); err != nil {
		return nil, err
	}
	for _, name := range list.Roles {
		if name == access.RootRole {
			continue
		}
		role, err := s.role(ctx, name)
		if err != nil {
			return nil, err
		}
		roles = append(roles, role)
	}
	return roles, nil
}

func (s *Source) role(ctx context.Context, name string) (access.Role, error) {
	var answer struct {
		Perm []struct {
			PermType string // READ is the default, which is left out
			Key      []byte
			End      []byte `json:"range_end"`
		}
	}
	_, err := s.call(ctx, "auth/role/get", object{"role": name}, &answer)
	role := access.Role{Name: name}
	for _, p := range answer.Perm {
		if len(p.Key) == 0 && len(p.End) > 0 { // no key is empty, so this is the same range
			p.Key = []byte{0}
		}
		role.Rules = append(role.Rules, access.Rule{
			Key: p.Key, End: p.End,
			Read:  p.PermType == "" || p.PermType == "READ" || p.PermType == "READWRITE",
			Write: p.PermType == "WRITE" || p.PermType == "READWRITE",
		})
	}
	return role, err
}
