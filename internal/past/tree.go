package past

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ha/doozerd/store"
)

// TreeAt returns the selected files as they were at a rev, without their sessions and leases. The tree shares the
// values that have not changed with the present one. The error is a *Refusal if the rev is not known.
func (r *Reader) TreeAt(ctx context.Context, s Selection, rev int64) (*store.Snapshot, error) {
	q, err := r.ask(ctx, s, true)
	defer q.close()
	switch {
	case err != nil:
		return nil, err
	case rev < 1 || !q.history.hasKept(rev):
		return nil, &Refusal{Reason: NoSuchRev, Rev: q.history.Rev}
	}
	q.comparesRevs = true
	var d *Difference
	err = q.widen(time.Time{}, func(segments int, isAll bool) (err error) {
		d, err = q.sinceRev(rev, segments, isAll)
		return err
	})
	if err != nil {
		return nil, err
	}
	tree, err := q.buildTree(d)
	if err != nil {
		return nil, fmt.Errorf("the tree of rev %d: %w", rev, err)
	}
	return tree, nil
}

// entrySize is about what a file takes in a tree that shares its value, in bytes.
const entrySize = 128

// buildTree merges the old files of d with the present ones that have not changed. Both are in directory order.
func (q *question) buildTree(d *Difference) (*store.Snapshot, error) {
	b, used := store.NewBuilder(d.Rev), q.limits.newFileSet()
	defer used.release()
	b.Reuse(q.history.Tree)
	add := func(file store.Event) error {
		// A recovery may have given an unchanged file a later rev.
		err := b.Add(store.Event{Path: file.Path, Rev: min(file.Rev, d.Rev), Body: file.Body, Changed: file.Changed})
		return errors.Join(err, used.grow(entrySize))
	}
	old, changed := d.Past, d.Now
	for now, err := range q.history.Files {
		for ; err == nil && len(old) > 0 && store.ComparePaths(old[0].Path, now.Path) <= 0; old = old[1:] {
			err = add(old[0])
		}
		switch {
		case err != nil:
		case len(changed) > 0 && changed[0].Path == now.Path:
			changed = changed[1:]
		case q.filter.Has(now.Path):
			err = add(now)
		}
		if err != nil {
			return nil, err
		}
	}
	for _, file := range old {
		if err := add(file); err != nil {
			return nil, err
		}
	}
	return b.Snapshot()
}
