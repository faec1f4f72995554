package store

import (
	"errors"

	"github.com/ha/doozerd/internal/keyspace"
)

// Errors of mutations. A mutation that fails makes a rev, too. The text of the error becomes the body of /ctl/err.
var (
	// ErrNotDir means that the path leads through a file, or that Snapshot.Entry was called for a file.
	ErrNotDir = errors.New("not a directory")
	// ErrRevMismatch means that the file is newer than the guard, or exists although the guard is Missing.
	ErrRevMismatch = errors.New("rev mismatch")
	// ErrIsDir means that the path is a directory. Only files can be set, deleted and read.
	ErrIsDir = errors.New("is a directory")
	// ErrBadMutation means that the bytes do not encode a mutation.
	ErrBadMutation = errors.New("bad mutation")
	// ErrNoSession means that the session to which a file is to be bound does not exist, or that sessions are suspended.
	ErrNoSession = errors.New("no such session")
	// ErrSessionFull means that the session has MaxSessionFiles already.
	ErrSessionFull = errors.New("too many files are bound to the session")
	// ErrSessionInUse means that files are bound to the session. Only a transaction can delete it, with these.
	ErrSessionInUse = errors.New("files are bound to the session")
	// ErrRevoked means that the [Permit] of the mutation does not hold any more.
	ErrRevoked = errors.New("permission denied")
	// ErrFenced means that a copy is void, because its fence has moved. Unlike all other failures, it makes no rev.
	ErrFenced = errors.New("the fence has moved")
	// ErrBadTransaction means that a transaction cannot be proposed. The error that wraps it says why.
	ErrBadTransaction = errors.New("bad transaction")

	// errReserved means that the file belongs to the level or to a lease, which no plain mutation may overwrite.
	errReserved = errors.New("only the cluster changes this file")

	failures = []error{
		ErrNotDir, ErrRevMismatch, ErrIsDir, ErrBadMutation, ErrNoSession, ErrSessionFull, ErrSessionInUse, ErrRevoked,
		errReserved, errNoChange, keyspace.ErrCompacted, keyspace.ErrFuture, keyspace.ErrNoKey, keyspace.ErrBadKey,
		keyspace.ErrNoLease, keyspace.ErrLeaseExists, keyspace.ErrSuspended,
	}
)

// Errors of reads and waits.
var (
	// ErrNoEnt means that the directory does not exist.
	ErrNoEnt = errors.New("no such file or directory")
	// ErrRange means that the offset is negative or not less than the number of entries.
	ErrRange = errors.New("offset out of range")
	// ErrTooLate means that the rev is not in history any more, or that its event is unknown because it came with an
	// installed snapshot. For a wait or a watch, it means that a matching event may be lost for these reasons.
	ErrTooLate = errors.New("rev no longer in history")
	// ErrFuture means that the rev does not exist yet. AwaitRev waits for it.
	ErrFuture = errors.New("rev still to come")
)

// Errors of snapshots and jumps.
var (
	// ErrBadSnapshot means that no store can have this version. The error that wraps it says why.
	ErrBadSnapshot = errors.New("bad snapshot")
	// ErrOldSnapshot means that the store already has this rev.
	ErrOldSnapshot = errors.New("snapshot is not newer")
	// ErrNoJump means that the rev is too high for another Jump.
	ErrNoJump = errors.New("no revs are left to jump to")
)

// Errors of paths and globs.
var (
	// ErrBadPath means that a path is invalid. The error that wraps it says why.
	ErrBadPath = errors.New("bad path")
	// ErrBadGlob means that a glob is invalid. The error that wraps it says why.
	ErrBadGlob = errors.New("bad glob")
)
