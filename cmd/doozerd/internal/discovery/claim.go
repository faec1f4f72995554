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
	errNameTaken = errors.New("another cluster runs under this name: if this one is a clone, remove -b and DOOZER_BOOT_URI")
)

var memberAddrs = store.MustParseGlob("/ctl/node/*/addr")

// A claim is what this node knows of its cluster's claim on the name.
type claim struct {
	rev   int64     // of the file; 0 before the node has seen one
	since time.Time // when the node first saw the file, or when the DzNS last failed

	// After a rejection, even a name without addresses needs a claim. Otherwise a clone would take it while its original restarts.
	wasRejected bool
}

// hasStood reports whether nobody has rejected the claim in time. rev is that of the file now.
func (c claim) hasStood(rev int64) bool {
	return rev != client.Missing && rev == c.rev && time.Since(c.since) >= claimTimeout
}

// claimName returns nil if this node may register.
func (r *registrar) claimName(ctx context.Context, c *client.Client) error {
	if r.claim.rev != 0 { // a DzNS without a quorum answers reads, but lets nobody reject the claim
		if err := c.Nop(ctx); err != nil {
			return err
		}
	}
	// A voter of this cluster registers before it deletes the claim, so the claim must be read first.
	_, rev, err := c.Get(ctx, r.claimPath(), client.Now)
	if err != nil {
		return err
	}
	addrs, err := r.registeredAddrs(ctx, c)
	switch {
	case err != nil:
		return err
	case r.hasMemberAt(addrs), len(addrs) == 0 && !r.claim.wasRejected, r.claim.hasStood(rev):
		r.claim = claim{}
		return nil
	case rev == client.Missing || rev != r.claim.rev:
		if _, rev, err = createFile(ctx, c, r.claimPath(), r.Addr); err != nil {
			return err
		}
		r.claim = claim{rev: rev, since: time.Now(), wasRejected: r.claim.rev != 0}
	}
	if r.claim.wasRejected {
		return errNameTaken
	}
	return errClaimOpen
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
