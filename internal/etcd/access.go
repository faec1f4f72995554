package etcd

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
)

// A client shows a secret once, as the password of any user name, and gets a token for its other requests. The token is derived
// from the secret. So it is valid at every member, and as long as the secret is.

type access int

const (
	mayNothing access = iota
	mayRead
	mayWrite
)

type secret struct {
	digest [sha256.Size]byte // all have one length, so that comparing them takes one time
	token  string
	access access
}

type authenticator struct {
	secrets     []secret
	anonymous   access
	withheld    func() (reading, writing bool)
	wrongSecret func(from string)
}

func newAuthenticator(c *Config) *authenticator {
	a := &authenticator{withheld: c.Withheld, wrongSecret: c.WrongSecret}
	a.add(mayRead, append([]string{c.ROSecret}, c.OldROSecrets...))
	a.add(mayWrite, append([]string{c.RWSecret}, c.OldRWSecrets...))
	return a
}

// add adds secrets that give access. An empty one gives it to everybody.
func (a *authenticator) add(given access, secrets []string) {
	for _, text := range secrets {
		if text == "" {
			a.anonymous = max(a.anonymous, given)
			continue
		}
		s := secret{digest: sha256.Sum256([]byte(text)), access: given}
		mac := hmac.New(sha256.New, s.digest[:])
		mac.Write([]byte("doozerd etcd token"))
		s.token = hex.EncodeToString(mac.Sum(nil))
		a.secrets = append(a.secrets, s)
	}
}

// anonymousAccess returns the access of clients without a secret.
func (a *authenticator) anonymousAccess() access {
	if a.withheld == nil {
		return a.anonymous
	}
	switch reading, writing := a.withheld(); {
	case reading:
		return mayNothing
	case writing:
		return min(a.anonymous, mayRead)
	}
	return a.anonymous
}

// find returns the secret with the most access that fits, or nil. Its time does not depend on what is looked for.
func (a *authenticator) find(fits func(*secret) int) (found *secret) {
	for i := range a.secrets {
		s := &a.secrets[i]
		if fits(s) == 1 && (found == nil || found.access < s.access) {
			found = s
		}
	}
	return found
}

// authenticate returns the token for a password.
func (a *authenticator) authenticate(ctx context.Context, password string) (token string, err error) {
	if len(a.secrets) == 0 {
		return "", rpctypes.ErrGRPCAuthNotEnabled
	}
	digest := sha256.Sum256([]byte(password))
	s := a.find(func(s *secret) int { return subtle.ConstantTimeCompare(s.digest[:], digest[:]) })
	if s == nil {
		if a.wrongSecret != nil {
			a.wrongSecret(addrOf(ctx))
		}
		return "", rpctypes.ErrGRPCAuthFailed
	}
	return s.token, nil
}

// check returns an error if the client may not do what it asks for.
func (a *authenticator) check(ctx context.Context, required access) error {
	if a.anonymousAccess() >= required {
		return nil
	}
	token := tokenOf(ctx)
	if token == "" {
		return rpctypes.ErrGRPCUserEmpty
	}
	s := a.find(func(s *secret) int { return subtle.ConstantTimeCompare([]byte(s.token), []byte(token)) })
	switch {
	case s == nil:
		return rpctypes.ErrGRPCInvalidAuthToken
	case s.access < required:
		return rpctypes.ErrGRPCPermissionDenied
	}
	return nil
}

// tokenOf returns the token of a request. Clients that speak JSON send it in the header Authorization.
func tokenOf(ctx context.Context) string {
	md, _ := metadata.FromIncomingContext(ctx)
	for _, name := range []string{rpctypes.TokenFieldNameGRPC, rpctypes.TokenFieldNameSwagger} {
		if values := md.Get(name); len(values) > 0 {
			return strings.TrimPrefix(values[0], "Bearer ")
		}
	}
	return ""
}

// methods has the calls that this package implements, and the access that each needs. A transaction needs more if it
// writes.
var methods = map[string]access{
	pb.Auth_Authenticate_FullMethodName:  mayNothing,
	healthpb.Health_Check_FullMethodName: mayNothing,

	pb.KV_Range_FullMethodName:              mayRead,
	pb.KV_RangeStream_FullMethodName:        mayRead,
	pb.KV_Txn_FullMethodName:                mayRead,
	pb.Watch_Watch_FullMethodName:           mayRead,
	pb.Lease_LeaseTimeToLive_FullMethodName: mayRead,
	pb.Lease_LeaseLeases_FullMethodName:     mayRead,
	pb.Cluster_MemberList_FullMethodName:    mayRead,
	pb.Maintenance_Status_FullMethodName:    mayRead,
	pb.Maintenance_Alarm_FullMethodName:     mayRead,
	pb.Maintenance_HashKV_FullMethodName:    mayRead,
	pb.Auth_AuthStatus_FullMethodName:       mayRead,

	pb.KV_Put_FullMethodName:                 mayWrite,
	pb.KV_DeleteRange_FullMethodName:         mayWrite,
	pb.KV_Compact_FullMethodName:             mayWrite,
	pb.Lease_LeaseGrant_FullMethodName:       mayWrite,
	pb.Lease_LeaseRevoke_FullMethodName:      mayWrite,
	pb.Lease_LeaseKeepAlive_FullMethodName:   mayWrite,
	pb.Maintenance_Defragment_FullMethodName: mayWrite,
}

// requiredFor returns the access that a call needs.
func requiredFor(method string) access {
	if required, ok := methods[method]; ok {
		return required
	}
	if method == healthpb.Health_Watch_FullMethodName { // not in methods, where it would count as a watch of keys
		return mayNothing
	}
	return mayWrite
}

// onlyReads reports whether no branch of t writes.
func onlyReads(t *pb.TxnRequest) bool {
	for _, operations := range [][]*pb.RequestOp{t.Success, t.Failure} {
		for _, op := range operations {
			if op.GetRequestPut() != nil || op.GetRequestDeleteRange() != nil || op.GetRequestTxn() != nil && !onlyReads(op.GetRequestTxn()) {
				return false
			}
		}
	}
	return true
}
