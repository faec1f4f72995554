package core

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/ha/doozerd/peer/internal/membership"
)

// maxHostBytes is the length of the longest DNS name with a port.
const maxHostBytes = 260

// ChangeMembers takes the next step of a change. Call it until the error is no [membership.Pending]. The disks change
// before the voters, because they are the authority.
func (c *Core) ChangeMembers(ch membership.Change) error {
	if err := validateChange(ch); err != nil {
		return err
	}
	if !c.Joined() || c.Abstains() {
		return membership.Pending("the cluster to recover")
	}
	if c.Writable() {
		if err := c.members.CheckChange(ch); err != nil {
			return err
		}
	} else if ch.Remove != c.config.Addr { // a voter that has removed itself sees the change through
		return ErrReadOnly
	}
	disks, err := c.disks.BeforeVoters(ch)
	if err != nil {
		return failureOf(err)
	}
	if step, ok := c.members.NextStep(ch, disks); ok {
		if !c.Writable() {
			return ErrReadOnly
		}
		c.members.Request(step)
		return membership.Pending("the slots to change")
	}
	if err := c.members.AwaitVoters(ch); err != nil {
		return err
	}
	return failureOf(c.disks.AfterVoters(ch))
}

func validateChange(ch membership.Change) error {
	if ch.Add == ch.Remove {
		return errors.New("name two different hosts. A new host at the old address takes its place by itself")
	}
	for _, addr := range []string{ch.Add, ch.Remove} {
		_, _, err := net.SplitHostPort(addr)
		isValid := err == nil && len(addr) <= maxHostBytes && slices.Equal(strings.Fields(addr), []string{addr})
		if addr != "" && !isValid {
			return fmt.Errorf("%.80q is no HOST:PORT", addr)
		}
	}
	return nil
}
