package discovery

import (
	"context"
	"errors"
	"path"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/store"
)

// Node is this node, as a member of the cluster.
type Node interface {
	Writable() bool // it is a voter and accepts writes
	Store() *store.Store
}

// KeepRegistered keeps the files of the cluster at the DzNS up to date until ctx ends. This node
// is registered while it is writable. At the end it is removed.
func KeepRegistered(ctx context.Context, c Config, node Node) {
	r := &registrar{Config: c, node: node}
	tick := time.NewTicker(registerInterval)
	defer tick.Stop()
	var checked time.Time
	for {
		writable := node.Writable()
		if writable != r.registered || time.Since(checked) >= relistInterval {
			checked = time.Now()
			r.update(ctx, writable)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			last, cancel := context.WithTimeout(context.Background(), registerInterval)
			defer cancel()
			r.update(last, false)
			return
		}
	}
}

// A registrar updates the files at the DzNS.
type registrar struct {
	Config
	node Node

	registered bool   // this node was, after the last update that succeeded
	creator    string // the content of the creator's file; "" if it does not exist
	failed     bool   // the last update has failed, and that was logged
}

// update registers this node, or removes it. It logs the first of several failures.
func (r *registrar) update(ctx context.Context, register bool) {
	ctx, cancel := context.WithTimeout(ctx, dznsTimeout)
	defer cancel()
	err := r.write(ctx, register)
	if err != nil && !r.failed && ctx.Err() == nil {
		r.Log.Warn("cannot update the addresses of the voters at the DzNS", "err", err)
	}
	r.failed = err != nil
	if err == nil {
		r.registered = register
	}
}

func (r *registrar) write(ctx context.Context, register bool) error {
	c, err := r.dialDzNS(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	_, rev, err := c.Get(ctx, r.ownPath(), client.Now)
	switch {
	case err != nil:
		return err
	case register && rev == client.Missing:
		_, err = c.Set(ctx, r.ownPath(), client.Missing, []byte(r.Addr))
	case !register && rev != client.Missing:
		err = c.Del(ctx, r.ownPath(), rev)
	}
	if err == nil && register {
		dataLost := r.registered && rev == client.Missing
		err = errors.Join(r.restoreCreator(ctx, c, dataLost), r.removeFormerMembers(ctx, c))
	}
	return err
}

// restoreCreator writes the creator's file again if the DzNS has lost its data. Without it,
// another node could create a second cluster while the voters of this one are out of reach.
func (r *registrar) restoreCreator(ctx context.Context, c *client.Client, dataLost bool) error {
	creator, rev, err := c.Get(ctx, r.creatorPath(), client.Now)
	switch {
	case err != nil:
		return err
	case rev != client.Missing:
		r.creator = string(creator)
	case !dataLost:
		r.creator = "" // an operator has deleted the file
	case r.creator != "":
		if _, err = c.Set(ctx, r.creatorPath(), client.Missing, []byte(r.creator)); errors.Is(err, client.ErrRevMismatch) {
			return nil // another voter was faster
		}
	}
	return err
}

// removeFormerMembers removes processes that are no longer members of the cluster.
func (r *registrar) removeFormerMembers(ctx context.Context, c *client.Client) error {
	tree := r.node.Store().Snapshot()
	for e, err := range c.Walk(ctx, r.votersDir()+"/*", client.Now) {
		if err != nil {
			return err
		}
		if rev, _ := tree.Stat("/ctl/node/" + path.Base(e.Path) + "/addr"); rev == store.Missing {
			if err := c.Del(ctx, e.Path, e.Rev); err != nil {
				return err
			}
		}
	}
	return nil
}
