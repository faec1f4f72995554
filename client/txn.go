package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// MaxChanges is how many changes a transaction may have. Their bodies together may be as long as one value.
const MaxChanges = store.MaxChanges

// Txn is a transaction: either all of its changes happen, at the same moment, or none does. Nobody can read a part of
// it. [Client.Txn] returns one:
//
//	revs, err := c.Txn().
//		Check("/app/release", rev).
//		Set("/app/app.conf", client.Clobber, conf).
//		Del("/app/old.conf", client.Clobber).
//		Commit(ctx)
//
// Changes must not have the same path, one must not be below another, and none may be in /ctl.
type Txn struct {
	client  *Client
	changes []*wire.Change
}

// ChangeError says which change made a transaction fail.
type ChangeError struct {
	Index int    // of the change, from 0
	Path  string // of its file
	Err   error  // an *Error
}

func (e *ChangeError) Error() string { return fmt.Sprintf("%s: %v", e.Path, e.Err) }

// Unwrap returns e.Err.
func (e *ChangeError) Unwrap() error { return e.Err }

// Txn returns an empty transaction.
func (c *Client) Txn() *Txn { return &Txn{client: c} }

// Check makes the transaction fail unless the file has exactly this rev. [Missing] means that there is no such file.
func (t *Txn) Check(path string, rev int64) *Txn {
	return t.add(wire.Change_CHECK, path, rev, nil).exactly(rev > Missing)
}

// Set replaces a file, see [Client.Set].
func (t *Txn) Set(path string, guard int64, body []byte) *Txn {
	return t.add(wire.Change_SET, path, guard, body)
}

// Replace replaces a file that has exactly this rev. In contrast to Set, it fails if the file was deleted meanwhile.
func (t *Txn) Replace(path string, rev int64, body []byte) *Txn {
	return t.add(wire.Change_SET, path, rev, body).exactly(true)
}

// Del deletes a file, see [Client.Del].
func (t *Txn) Del(path string, guard int64) *Txn {
	return t.add(wire.Change_DEL, path, guard, nil)
}

func (t *Txn) add(op wire.Change_Op, path string, rev int64, body []byte) *Txn {
	change := changeOf(op, path, rev)
	change.Value = body
	t.changes = append(t.changes, change)
	return t
}

func changeOf(op wire.Change_Op, path string, rev int64) *wire.Change {
	return &wire.Change{Op: op.Enum(), Path: &path, Rev: &rev}
}

func (t *Txn) exactly(exact bool) *Txn {
	if exact {
		t.changes[len(t.changes)-1].Exact = &exact
	}
	return t
}

// Commit applies the transaction. revs has the new rev of each change, and 0 for each check. If a guard or a path makes the
// transaction fail, the error is a [*ChangeError]. If the response is lost, it wraps [ErrUnknownOutcome], as for a Set: then
// either all changes have happened or none.
func (t *Txn) Commit(ctx context.Context) (revs []int64, err error) {
	resp, err := t.client.do(ctx, &wire.Request{Verb: wire.Request_TXN.Enum(), Changes: t.changes})
	if err != nil {
		return nil, t.explain(err)
	}
	revs = make([]int64, len(t.changes))
	for i, rev := len(revs)-1, resp.GetRev(); i >= 0; i-- {
		if t.changes[i].GetOp() != wire.Change_CHECK {
			revs[i] = rev
			rev--
		}
	}
	return revs, nil
}

// explain adds to err the change that it is about, if the server has named one.
func (t *Txn) explain(err error) error {
	answer := new(Error)
	if errors.As(err, &answer) && answer.change != nil && int(*answer.change) < len(t.changes) && *answer.change >= 0 {
		i := int(*answer.change)
		return &ChangeError{Index: i, Path: t.changes[i].GetPath(), Err: err}
	}
	return err
}
