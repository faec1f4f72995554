package backend

import "errors"

// The kinds of errors. Each is a text for the client. A kind is known by a method, because one error can be of
// several kinds.

// A ReadOnlyError reports a write that was not done, because the node is no voter.
type ReadOnlyError string

// A ForbiddenError reports a request that the node refuses. Nothing was changed.
type ForbiddenError string

// A NoSpaceError is a [ForbiddenError] whose reason is the quota.
type NoSpaceError string

// An OverloadError is a [ForbiddenError] and a [TimeoutError]: the same request may succeed later.
type OverloadError string

// A TimeoutError reports that no quorum has answered in time. Its text says what is known about the write.
type TimeoutError string

// A NoSessionError reports a session that does not exist.
type NoSessionError string

func (e ReadOnlyError) Error() string  { return string(e) }
func (e ForbiddenError) Error() string { return string(e) }
func (e NoSpaceError) Error() string   { return string(e) }
func (e OverloadError) Error() string  { return string(e) }
func (e TimeoutError) Error() string   { return string(e) }
func (e NoSessionError) Error() string { return string(e) }

func (ReadOnlyError) ReadOnly() bool   { return true }
func (ForbiddenError) Forbidden() bool { return true }
func (NoSpaceError) Forbidden() bool   { return true }
func (NoSpaceError) NoSpace() bool     { return true }
func (OverloadError) Forbidden() bool  { return true }
func (OverloadError) Timeout() bool    { return true }
func (TimeoutError) Timeout() bool     { return true }
func (NoSessionError) NoSession() bool { return true }

type (
	readOnly  interface{ ReadOnly() bool }
	forbidden interface{ Forbidden() bool }
	noSpace   interface{ NoSpace() bool }
	timeout   interface{ Timeout() bool }
	noSession interface{ NoSession() bool }
)

var (
	_ readOnly  = ReadOnlyError("")
	_ forbidden = ForbiddenError("")
	_ forbidden = NoSpaceError("")
	_ noSpace   = NoSpaceError("")
	_ forbidden = OverloadError("")
	_ timeout   = OverloadError("")
	_ timeout   = TimeoutError("")
	_ noSession = NoSessionError("")
)

// IsReadOnly reports whether err is of the kind [ReadOnlyError].
func IsReadOnly(err error) bool { return is(err, readOnly.ReadOnly) }

// IsForbidden reports whether err is of the kind [ForbiddenError].
func IsForbidden(err error) bool { return is(err, forbidden.Forbidden) }

// IsNoSpace reports whether err is of the kind [NoSpaceError].
func IsNoSpace(err error) bool { return is(err, noSpace.NoSpace) }

// IsTimeout reports whether err is of the kind [TimeoutError].
func IsTimeout(err error) bool { return is(err, timeout.Timeout) }

// IsNoSession reports whether err is of the kind [NoSessionError].
func IsNoSession(err error) bool { return is(err, noSession.NoSession) }

func is[Kind any](err error, method func(Kind) bool) bool {
	var kind Kind
	return errors.As(err, &kind) && method(kind)
}
