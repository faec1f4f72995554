package peer

import (
	"fmt"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// A cluster is at level 3 while it has users, that is, while [ctl.AccessDir] exists. Unlike level 2, this needs no
// agreement on an instance:
//
//  1. Every process of this release applies a mutation with a permit in the same way, at any level.
//  2. No such mutation is ever sent to a process of an earlier release: see codec.ErrPermit. So replicas never differ.
//  3. The first user is refused unless each member has proved in a handshake that it enforces the rules.
//  4. While there are users, members exchange nothing with other processes. So these cannot join.
//
// The level is part of the data, so snapshots, journals and backups carry it. It ends with the last user and role.
const (
	levelUsers   = 3
	usersRelease = "1.3.0"

	// linksWithUsers is the version of links that says that a process decodes envelopes and enforces the rules.
	linksWithUsers = linksWithConfirm
)

// hasUsers reports whether the cluster is at levelUsers, as far as this node knows.
func (c *Core) hasUsers() bool {
	rev, _ := c.store.Snapshot().Stat(ctl.AccessDir)
	return rev == store.Dir
}

// minLinks returns the oldest version of links that members must speak, or 0 for any.
func (c *Core) minLinks() int {
	switch {
	case c.config.links() >= linksWithUsers && c.hasUsers():
		return linksWithUsers
	case c.level.from != 0:
		return store.LevelTransaction
	}
	return 0
}

// checkUsersSupported returns an error if the cluster must not get its first user.
func (c *Core) checkUsersSupported() error {
	if c.hasUsers() {
		return nil
	}
	for _, id := range c.levelMembers() {
		switch version, known := c.level.supported[id]; {
		case id == c.config.ID || version >= linksWithUsers:
		case known:
			return errLevel(fmt.Sprintf("member %s runs a release before %s, which has no users: upgrade it first", c.members.Named(id), usersRelease))
		default:
			return errLevel(fmt.Sprintf("member %s was not reached, and may run a release without users", c.members.Named(id)))
		}
	}
	return nil
}
