package discovery

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/store"
)

// A clone has the same data as a cluster that has moved to other hosts. The only difference is that the original of a clone
// still runs. So a node that finds only other hosts under its cluster's name first writes a claim, which a registered voter
// deletes. The claim goes through the DzNS, because a firewall often separates a clone from its original.

var (
	errClaimOpen = errors.New("other hosts have registered the name of this cluster: waiting to see whether they still run")
	errNameTaken = errors.New("another cluster runs under this name: if this one is a clone, remove -b and DOOZER_BOOT_URI. " +
		"Otherwise stop the other cluster, and restart this node")
)

var memberAddrs = store.MustParseGlob("/ctl/node/*/addr")

// A claim is what this node knows of its cluster's claim on the name.
type claim struct {
	rev   int64     // of the file; 0 before the node has seen one
	since time.Time // when the node first saw the file

	// isRejected lasts as long as the process. Otherwise a clone would take the name at the next restart of its original.
	isRejected bool
}

// claimName returns nil if this node may register.
func (r *registrar) claimName(ctx context.Context, c *client.Client) error {
	// A voter of this cluster registers before it deletes the claim, so the claim must be read first.
	_, rev, err := c.Get(ctx, r.claimPath(), client.Now)
	if err != nil {
		return err
	}
	addrs, err := r.registeredAddrs(ctx, c)
	switch {
	case err != nil:
		return err
	case r.hasMemberAt(addrs), len(addrs) == 0 && !r.claim.isRejected:
		r.claim = claim{}
		return nil
	case r.claim.rev == 0:
		if _, rev, err = createFile(ctx, c, r.claimPath(), r.Addr); err != nil {
			return err
		}
		r.claim = claim{rev: rev, since: time.Now()}
		return errClaimOpen
	case rev != r.claim.rev:
		r.claim.isRejected = true
		return errNameTaken
	case time.Since(r.claim.since) < relistTimeout:
		return errClaimOpen
	}
	r.claim = claim{}
	return nil
}

// hasMemberAt reports whether one of addrs belongs to a member of this node's cluster.
func (r *registrar) hasMemberAt(addrs []string) bool {
	for file := range r.node.Store().Snapshot().All(memberAddrs) {
		if slices.Contains(addrs, string(file.Body)) {
			return true
		}
	}
	return false
}

// rejectClaim shows another cluster of the same name that the registered one runs.
func (r *registrar) rejectClaim(ctx context.Context, c *client.Client) error {
	_, rev, err := c.Get(ctx, r.claimPath(), client.Now)
	if err != nil || rev == client.Missing {
		return err
	}
	return c.Del(ctx, r.claimPath(), client.Clobber)
}
