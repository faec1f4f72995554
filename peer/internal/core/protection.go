package core

import (
	"slices"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/peer/link"
	"github.com/ha/doozerd/store"
)

// This file keeps a cluster with users closed when all its nodes are started without their secrets, as from another
// shell after a power cut. The tree records what has needed a secret. Only a node that has the secret lowers that record.

// SecretsAsked returns what the node has a secret for, and for what of that it requires one.
func SecretsAsked(a *link.Asks) (has, requires access.Protection) {
	hasOne := func(secrets []string) bool {
		return slices.ContainsFunc(secrets, func(s string) bool { return s != "" })
	}
	has = access.Protection{Reading: hasOne(a.Read), Writing: hasOne(a.Write)}
	requires.Writing = has.Writing && !slices.Contains(a.Write, "")
	requires.Reading = has.Reading && !slices.Contains(a.Read, "") && requires.Writing
	return has, requires
}

// recordProtection stores what this node requires, once there are users. It does so only once, or nodes would overwrite
// each other while an operator changes their secrets in turn.
func (c *Core) recordProtection() {
	if c.config.Asks == nil {
		return
	}
	tree := c.store.Snapshot()
	if access.CountUsers(tree) == 0 {
		c.protectionRecorded = false
		return
	}
	if c.protectionRecorded || !c.Writable() {
		return
	}
	has, wanted := SecretsAsked(c.config.Asks)
	recorded, rev := access.RecordedProtection(tree)
	if !has.Reading {
		wanted.Reading = recorded.Reading
	}
	isRecorded := rev != store.Missing && wanted.String() == recorded.String()
	if !has.Writing || isRecorded {
		c.protectionRecorded = true
		return
	}
	c.members.Request(store.Mutation{Op: store.Set, Path: access.ProtectionPath, Guard: rev, Body: []byte(wanted.String())})
}
