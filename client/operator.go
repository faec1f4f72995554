package client

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/wire"
)

// ChangeMembers takes the next step to add a voter, to remove one, or to replace one by the other. In a durable cluster,
// the disks change, too. Hosts are named as in their option -l, and "" is none.
//
// It returns what the change waits for. Call it again until that is "". Repeating it is safe, also at another server
// and after [ErrUnknownOutcome].
func (c *Client) ChangeMembers(ctx context.Context, add, remove string) (awaited string, err error) {
	value, _ := json.Marshal(wire.MemberChange{Add: add, Remove: remove}) // cannot fail for strings
	resp, err := c.do(ctx, &wire.Request{Verb: wire.Request_SET.Enum(), Path: new(wire.MemberPath), Rev: new(Clobber), Value: value})
	return string(resp.GetValue()), err
}

// RaiseLevel returns when the cluster is at the highest feature level that the server knows. The level cannot be lowered.
// A server refuses while a member runs a release that lacks that level.
func (c *Client) RaiseLevel(ctx context.Context) error {
	_, err := c.do(ctx, &wire.Request{Verb: wire.Request_SET.Enum(), Path: new(wire.LevelPath), Rev: new(Clobber)})
	return err
}

// RestoreKeys applies a transaction of etcd's keys, for doozer restore and import. It sends pieces of at most maxValue
// bytes, or of the default if that is 0, so only one call may be in progress. Only an administrator may call it. The
// error is [ErrRevMismatch] if a compare fails, and [ErrRange] if the connection was lost between two pieces.
func (c *Client) RestoreKeys(ctx context.Context, t *keyspace.Txn, maxValue int) error {
	encoded, offset := t.Append(nil), 0
	for piece := range slices.Chunk(encoded, cmp.Or(max(maxValue, 0), wire.DefaultMaxValue)) {
		r := &wire.Request{Verb: wire.Request_SET.Enum(), Path: new(wire.KeysPath), Rev: new(int64(len(encoded))), Offset: new(int32(offset)), Value: piece}
		if _, err := c.do(ctx, r); err != nil {
			return err
		}
		offset += len(piece)
	}
	return nil
}
