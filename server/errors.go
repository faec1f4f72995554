package server

import (
	"errors"

	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// A responseError is the error part of a response. The zero value means no error.
type responseError struct {
	code   wire.Response_Err
	detail string // only for OTHER

	inChange bool // change is the index of the change in a transaction that failed
	change   int32
}

func otherError(detail string) responseError {
	return responseError{code: wire.Response_OTHER, detail: detail}
}

// storeErrors maps errors of the store to codes of the protocol.
var storeErrors = [...]struct {
	err  error
	code wire.Response_Err
}{
	{store.ErrRevMismatch, wire.Response_REV_MISMATCH},
	{store.ErrIsDir, wire.Response_ISDIR},
	{store.ErrNotDir, wire.Response_NOTDIR},
	{store.ErrNoEnt, wire.Response_NOENT},
	{store.ErrRange, wire.Response_RANGE},
	{store.ErrTooLate, wire.Response_TOO_LATE},
	{store.ErrBadPath, wire.Response_BAD_PATH},
	{store.ErrNoSession, wire.Response_NOSESSION},
}

// isStoreError reports whether err says why the store has refused a change.
func isStoreError(err error) bool { return errorOf(err).code != wire.Response_OTHER }

// errorOf returns the responseError for an error of the store.
func errorOf(err error) responseError {
	for _, e := range storeErrors {
		if errors.Is(err, e.err) {
			return responseError{code: e.code}
		}
	}
	return otherError(err.Error())
}
