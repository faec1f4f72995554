package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/past"
)

// This file says which changes in /ctl the log of a glob such as /** lacks. The answer for such a glob has no edge for
// these changes, because an edge stands for all selected files. So log asks a second time, for /ctl alone.

// warnOfCtl reports the gaps in /ctl that reach beyond the edges which the log has met. where names the source.
func (c *call) warnOfCtl(ctx context.Context, source past.Source, where string, s past.Selection, span past.Span, met []past.Edge) error {
	filter, err := s.Filter()
	if err != nil || !filter.IsMixed() {
		return err
	}
	err = source.Changes(ctx, past.Selection{Path: "/ctl"}, span, func(e past.Entry) error {
		gap := e.Edge
		coversGap := func(other past.Edge) bool { return other.After <= gap.After && gap.Rev <= other.Rev }
		switch {
		case gap == nil || gap.Rev == 0 || slices.ContainsFunc(met, coversGap): // rev 0 is damage, which the log has reported
		case gap.After == 0:
			c.Warn("in /ctl, changes up to rev %d are missing %s", gap.Rev, where)
		default:
			c.Warn("in /ctl, changes after rev %d and up to rev %d are missing %s", gap.After, gap.Rev, where)
		}
		return ctx.Err()
	})
	if err == nil || errors.Is(err, client.ErrPermission) { // the log of such a user has nothing of /ctl
		return nil
	}
	return fmt.Errorf("checking for missing changes in /ctl: %w", err)
}
