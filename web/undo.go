package web

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/ha/doozerd/internal/past"
	"github.com/ha/doozerd/internal/past/undo"
	"github.com/ha/doozerd/store"
)

// An undoTarget names files, and the state to which they go back: that of a time or a rev, or that before a command.
type undoTarget struct{ path, since, rev, command string }

// An undoPreview is the difference that the reader sees before an undo. Before is the present state.
type undoPreview struct {
	Rev     int64        `json:"rev"`             // of the old state
	Since   string       `json:"since,omitempty"` // its time, which may be earlier than the one asked for
	Changes []fileChange `json:"changes"`         // at most MaxChanged
	Files   int          `json:"files"`
	Later   int          `json:"later,omitempty"` // see fileChange

	// Plan is a digest of the changes with their guards. The undo fails unless it would make exactly these.
	Plan string `json:"plan"`

	transactions []store.Transaction
	growth       undo.Growth
}

var errTooMuchToUndo = fmt.Errorf("more than %d files differ: use doozer undo", MaxChanged)

// previewUndo responds with what an undo would change.
func (v *View) previewUndo(w http.ResponseWriter, r *http.Request) {
	args := r.URL.Query()
	if !v.mayLook(w, args.Get("path")) {
		return
	}
	target := undoTarget{args.Get("path"), args.Get("since"), args.Get("rev"), args.Get("command")}
	p, status, err := v.planUndo(r.Context(), target)
	if err != nil {
		http.Error(w, err.Error(), status)
		return
	}
	sendJSON(w, r, http.StatusOK, p)
}

// undo makes the changes of a preview.
func (v *View) undo(ctx context.Context, target undoTarget, plan string) (status int, a editAnswer) {
	p, status, err := v.planUndo(ctx, target)
	switch {
	case err != nil:
		return status, editAnswer{Error: err.Error()}
	case p.Plan != plan:
		return http.StatusConflict, editAnswer{Error: "something has changed since the difference was shown, so nothing was written"}
	}
	for _, t := range p.transactions { // a refusal must come before the first write
		if err := v.rights.Check(ctx, t...); err != nil {
			return http.StatusForbidden, editAnswer{Error: err.Error()}
		}
	}
	if s := v.config.Members.Status(); len(p.transactions) > 1 && !p.growth.Fits(s.Size, s.Quota) {
		return http.StatusInsufficientStorage, editAnswer{Error: "the quota has no room for all of these files, so nothing was written"}
	}
	for i, t := range p.transactions {
		if status, a = v.transact(ctx, t); a.Error != "" {
			if i > 0 {
				a.Error = "only some files were put back: " + a.Error
			}
			break
		}
	}
	return status, a
}

func (v *View) planUndo(ctx context.Context, target undoTarget) (p undoPreview, status int, err error) {
	if err := checkDir(target.path); err != nil {
		return p, http.StatusBadRequest, err
	}
	if store.IsInCtl(target.path) {
		return p, http.StatusBadRequest, errors.New("/ctl belongs to the servers")
	}
	var d *past.Difference
	var since time.Time
	var later map[string]bool
	if target.command != "" {
		d, later, status, err = v.differenceOfCommand(ctx, target.path, target.command)
	} else {
		d, since, status, err = v.pastOf(ctx, target)
	}
	if err != nil {
		return p, status, err
	}
	plan := undo.Plan(d.Past, d.Now)
	if len(plan) > MaxChanged && target.command == "" {
		return p, http.StatusConflict, errTooMuchToUndo
	}
	p = undoPreview{Rev: d.Rev, Since: timeText(since), Changes: []fileChange{}, transactions: undo.Transactions(plan, v.config.MaxValue)}
	p.Files = len(plan)
	for _, c := range plan {
		p.growth.Add(c.Path, undo.LenOf(c.Now), undo.LenOf(c.Past))
		if later[c.Path] {
			p.Later++
		}
		if len(p.Changes) < MaxChanged {
			change := compared(c.Path, c.Now, c.Past)
			change.Later = later[c.Path]
			p.Changes = append(p.Changes, change)
		}
	}
	digest := sha256.New()
	for _, t := range p.transactions {
		digest.Write(t.Append(nil))
	}
	p.Plan = fmt.Sprintf("%x", digest.Sum(nil))
	return p, http.StatusOK, nil
}

// pastOf compares with the old state. It returns the time of that, if a time names it.
func (v *View) pastOf(ctx context.Context, target undoTarget) (d *past.Difference, since time.Time, status int, err error) {
	var at past.Moment
	switch {
	case (target.since == "") == (target.rev == ""):
		return nil, since, http.StatusBadRequest, errors.New("give either a time or a rev")
	case target.rev != "":
		if at.Rev, err = strconv.ParseInt(target.rev, 10, 64); err != nil {
			return nil, since, http.StatusGone, errRevUnavailable
		}
		at.Rev = max(at.Rev, 1)
	default:
		if at.Time, err = time.Parse(time.RFC3339, target.since); err != nil || at.Time.IsZero() {
			return nil, since, http.StatusBadRequest, cmp.Or(err, errors.New("give a later time"))
		}
	}
	d, err = v.differenceSince(ctx, target.path, at)
	switch {
	case err == nil:
		return d, at.Time, http.StatusOK, nil
	case !errors.As(err, new(*past.Refusal)):
		return nil, since, http.StatusServiceUnavailable, err
	case at.Rev == 0:
		if d, from := v.differenceByConfig(target.path, at.Time); d != nil && !from.Truncate(time.Millisecond).After(at.Time) { // pages have milliseconds
			return d, from, http.StatusOK, nil
		}
	}
	return nil, since, http.StatusGone, err
}
