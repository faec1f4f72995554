package render

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/cmd/doozer/internal/paths"
	"github.com/ha/doozerd/cmd/doozer/internal/rights"
	"github.com/ha/doozerd/store"
)

// This file keeps a template from taking files for missing that the renderer merely does not see: they are outside
// GLOB, or outside the rights of its user.

// noteMissing notes that the template has found nothing at a path or a glob, and has gone on without it.
func (r *Renderer) noteMissing(arg string) {
	if !r.isSeen(arg) {
		r.unseen[arg] = true
	}
}

// isSeen reports whether the sources have all files that a path or a glob names. It may miss that they do.
func (r *Renderer) isSeen(arg string) bool {
	dir := arg
	if i := strings.IndexAny(arg, "*?"); i >= 0 {
		dir = arg[:max(1, strings.LastIndexByte(arg[:i], '/'))]
	}
	if !r.scope.IsUnknown() && !r.scope.Reads()(dir) {
		return false
	}
	if _, has, isPath := paths.Subtree(r.Glob); isPath {
		return has(dir)
	}
	glob, err := store.ParseGlob(r.Glob)
	return arg == r.Glob || err == nil && dir == arg && glob.Match(arg)
}

// checkUnseen returns an error unless the server confirms that the noted files are missing at rev.
func (r *Renderer) checkUnseen(ctx context.Context, rev int64) error {
	if len(r.unseen) == 0 {
		return nil
	}
	return r.Limited(ctx, func(ctx context.Context) error {
		for _, arg := range slices.Sorted(maps.Keys(r.unseen)) {
			globs := []string{arg}
			if _, _, isPath := paths.Subtree(arg); isPath {
				globs = append(globs, paths.Join(arg, "**"))
			}
			for _, glob := range globs {
				if err := r.checkNoneOutside(ctx, glob, rev); err != nil {
					return console.WithPath(arg, err)
				}
			}
		}
		return nil
	})
}

func (r *Renderer) checkNoneOutside(ctx context.Context, glob string, rev int64) error {
	if _, err := store.ParseGlob(glob); err != nil {
		return nil // no file has such a name
	}
	for file, err := range r.client.Walk(ctx, glob, rev) {
		if err != nil {
			return err
		}
		if !paths.IsCtl(file.Path) && !r.sources.has(file.Path) {
			return fmt.Errorf("%s exists, but is not in %s: give a GLOB that includes it", file.Path, r.Glob)
		}
	}
	return nil
}

// untilNewRights returns a context that ends when the rights of the user change. No event tells of files that it gains.
func (r *Renderer) untilNewRights(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	if r.scope.Scope == nil || r.scope.User == "" {
		return ctx, cancel
	}
	before, cl := r.scope, r.client
	go func() {
		ticker := time.NewTicker(RetryInterval / 2)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
			}
			if now, err := rights.Versioned(ctx, cl); err == nil && !reflect.DeepEqual(now, before) {
				cancel()
			}
		}
	}()
	return ctx, cancel
}
