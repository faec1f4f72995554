package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/cmd/doozer/internal/transfer"
	"github.com/ha/doozerd/internal/copyplan"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/past"
)

// This file prints the undo command for one cp, mv or import, and reads the range in that command.

// offerUndo ends a command with the line that takes back what it has changed in a path, also if it has failed halfway.
func (c *call) offerUndo(path string, made *transfer.ChangeSet) {
	switch changes, err := made.Range(); {
	case err != nil:
		c.Warn("%v. To undo them, look them up with log -who", err)
	case changes != past.Range{}:
		fmt.Fprintf(c.Stderr, "To take back exactly these changes: %s\n", c.suggest("undo", path, changes.String()))
	}
}

// hasRange reports whether the WHEN of undo is a [past.Range].
func (c *call) hasRange() bool { return len(c.args) > 1 && past.IsRange(c.args[1]) }

// askForRange is askForUndo for a range.
func (c *call) askForRange(ctx context.Context, cl *client.Client, source past.Source, s past.Selection) (*undoBasis, error) {
	changes, _ := past.ParseRange(c.args[1]) // undoMoment has checked it
	id, err := transfer.ClusterID(ctx, cl)
	if err != nil {
		return nil, err
	}
	clusters := []string{id}
	origin, _, _ := cl.Get(ctx, ctl.OriginPath, client.Now) // without it, only a range from before a recovery is refused
	for _, ancestor := range ctl.ParseOrigin(origin) {
		clusters = append(clusters, ancestor.Cluster)
	}
	d, review, err := changes.Difference(ctx, source, s, clusters)
	if changed, ok := errors.AsType[past.ChangedError](err); ok {
		advice := "Nothing was written, because these files have changed since: " + copyplan.Some(changed) +
			". log -who -diff shows how. To take back the rest, first undo those changes."
		return nil, console.Advise(&client.Error{Code: client.RevMismatch}, advice)
	}
	if errors.Is(err, past.ErrOtherChanges) {
		return nil, fmt.Errorf("%w: %w", errSkipped, err)
	}
	if err != nil {
		return nil, err
	}
	return &undoBasis{d, review}, nil
}
