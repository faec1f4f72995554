package web

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/http"
	"strings"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/copyplan"
	"github.com/ha/doozerd/internal/plan"
	"github.com/ha/doozerd/store"
)

// This file makes those changes of a plan that the reader has seen and chosen. The node keeps nothing between the preview and
// the edit: it plans again, and looks for the IDs of the chosen changes. So files that are not chosen may change meanwhile.

var errStale = errors.New("the files have changed since the difference was shown")

// idOf returns the ID of one change. It depends on the revs of both files.
func (v *View) idOf(c plan.Change) string {
	return copyplan.ID(v.config.ClusterID(), []plan.Change{c})
}

// digestOf identifies transactions with their guards and values.
func digestOf(all ...store.Transaction) string {
	digest := sha256.New()
	for _, t := range all {
		digest.Write(t.Append(nil))
	}
	return hex.EncodeToString(digest.Sum(nil))
}

// choose returns the changes with some IDs, which are separated by spaces. The error is errStale if the plan lacks one.
func (v *View) choose(changes []plan.Change, ids string) ([]plan.Change, error) {
	isChosen := map[string]bool{}
	for id := range strings.SplitSeq(ids, " ") {
		isChosen[id] = true
	}
	found := 0
	chosen, err := copyplan.Choose(changes, func(c plan.Change) bool {
		has := isChosen[v.idOf(c)]
		if has {
			found++
		}
		return has
	})
	if found < len(isChosen) {
		return nil, errStale
	}
	return chosen, err
}

// transactAll proposes the transactions of some changes, one after the other. A refusal comes before the first write.
func (v *View) transactAll(ctx context.Context, changes []plan.Change, all []store.Transaction) (status int, a editAnswer) {
	for _, t := range all {
		if err := v.rights.Check(ctx, t...); err != nil {
			return http.StatusForbidden, editAnswer{Error: denial(v.caller, access.ToWrite)}
		}
	}
	var growth plan.Growth
	for _, c := range changes {
		growth.Add(c.Path, plan.LenOf(c.Now), plan.LenOf(c.Want))
	}
	if s := v.config.Members.Status(); len(all) > 1 && !growth.Fits(s.Size, s.Quota) {
		return http.StatusInsufficientStorage, editAnswer{Error: "the quota has no room for all of these files, so nothing was written"}
	}
	for i, t := range all {
		status, a = v.transact(ctx, t)
		switch {
		case a.Error == "":
			continue
		case i > 0:
			a.Error = "only some files were changed: " + a.Error
		case a.Error == store.ErrRevMismatch.Error():
			a.IsStale = true
		}
		break
	}
	return status, a
}

// transact proposes t and waits for the outcome.
func (v *View) transact(ctx context.Context, t store.Transaction) (int, editAnswer) {
	return v.await(ctx, func(ctx context.Context, done func(store.Event, error)) error {
		return v.writer.Transact(ctx, t, done)
	})
}
