package main

import (
	"context"
	"errors"
	"slices"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/cmd/internal/history"
	"github.com/ha/doozerd/internal/past"
)

// This file says which changes in /ctl the log of a glob such as /** lacks. The answer for such a glob has no edge for
// these changes, because an edge stands for all selected files. So log asks a second time, for /ctl alone.

// anyUserFile stands for the files of all users. A glob such as /*/port could match in /ctl too, but is not meant to.
const anyUserFile = "/ctl/access/user/-"

// An edgeRecorder is a source that remembers the edges in its lists of changes.
type edgeRecorder struct {
	past.Source
	edges []past.Edge
}

func (r *edgeRecorder) Changes(ctx context.Context, s past.Selection, span past.Span, visit func(past.Entry) error) error {
	return r.Source.Changes(ctx, s, span, func(e past.Entry) error {
		if e.Edge != nil {
			r.edges = append(r.edges, *e.Edge)
		}
		return visit(e)
	})
}

// ctlGapsOfCluster is ctlGaps for a log that has asked several servers. own are the edges of the first server, and reported
// are the edges that remained after the other servers had answered. The other servers were asked only to fill the gaps of
// own, so their changes in /ctl count only if the first server omitted nothing else.
func ctlGapsOfCluster(ctx context.Context, servers history.Cluster, s past.Selection, span past.Span, own, reported []past.Edge) ([]past.Edge, error) {
	gaps, err := ctlGaps(ctx, servers.First, s, span, own)
	if err != nil || len(gaps) > 0 || slices.Equal(own, reported) {
		return gaps, err
	}
	return ctlGaps(ctx, servers, s, span, reported)
}

// ctlGaps returns the gaps in /ctl that reach beyond the edges which the log has met.
func ctlGaps(ctx context.Context, source past.Source, s past.Selection, span past.Span, met []past.Edge) (gaps []past.Edge, err error) {
	filter, err := s.Filter()
	if err != nil || !filter.IsMixed() || !filter.Has(anyUserFile) {
		return nil, err
	}
	err = source.Changes(ctx, past.Selection{Path: "/ctl"}, span, func(e past.Entry) error {
		gap := e.Edge
		coversGap := func(other past.Edge) bool { return other.After <= gap.After && gap.Rev <= other.Rev }
		if gap != nil && gap.Rev != 0 && !slices.ContainsFunc(met, coversGap) { // rev 0 is damage, which the log has reported
			gaps = append(gaps, *gap)
		}
		return ctx.Err()
	})
	return gaps, err
}

// warnOfCtl reports the result of ctlGaps. where names the source. The log has been printed, so an error does not fail it.
func (c *call) warnOfCtl(where string, gaps []past.Edge, err error) {
	for _, gap := range gaps {
		if gap.After == 0 {
			c.Warn("in /ctl, changes up to rev %d are missing %s", gap.Rev, where)
		} else {
			c.Warn("in /ctl, changes after rev %d and up to rev %d are missing %s", gap.After, gap.Rev, where)
		}
	}
	if err != nil && !errors.Is(err, client.ErrPermission) { // the log of such a user has nothing of /ctl
		c.Warn("cannot tell whether changes in /ctl are missing: %s", console.Printable(err.Error()))
	}
}
