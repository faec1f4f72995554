package job

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/internal/ctl"
)

// This file decides which file hold may replace: only that of another hold, such as a predecessor whose host has crashed.
// Any other file would be lost when the program exits, and the holder of a lock would get a rival.

// holdMark begins the owner of each session of hold. Nothing else tells its file from that of an elected master.
const holdMark = "hold: "

// A takenError means that the path has a file which hold must not replace.
type takenError struct {
	error
	session string // of the file, or ""
}

func (e takenError) Unwrap() error { return e.error }

// replaceableRev returns the guard with which the file may be set, or a takenError.
func (h *heldFile) replaceableRev(ctx context.Context) (int64, error) {
	file, now, err := h.presentFile(ctx)
	if err != nil || file.Rev == client.Missing {
		return client.Missing, err
	}
	taken := func(kind string) error {
		return takenError{fmt.Errorf("%s is %s, so the program is not registered until that is gone", h.Path, kind), file.Session}
	}
	switch {
	case file.Key.HasLease():
		return client.Missing, taken("a key with a lease")
	case file.Session == "":
		advice := "Choose another path if the file is needed. " + h.DeleteAdvice(h.Path, file.Rev)
		return client.Missing, console.Advise(taken("an ordinary file"), advice)
	}
	session, _, err := h.client.Get(ctx, ctl.SessionDir+file.Session, now)
	isOfHold := strings.HasPrefix(ctl.ParseSession(session).Owner, holdMark)
	if errors.Is(err, client.ErrPermission) || err == nil && !isOfHold {
		return client.Missing, taken("a lock, or the file of another program, user or release")
	}
	return file.Rev, err
}

// presentFile returns the file at the path with its session, and the rev of that state. The file may be missing.
func (h *heldFile) presentFile(ctx context.Context) (file client.Event, now int64, err error) {
	for ev, err := range h.client.WatchState(ctx, h.Path) {
		if err != nil || ev.IsStateEnd() {
			return file, ev.Rev, err
		}
		file = ev
	}
	return file, 0, ctx.Err()
}

// awaitVacancy returns nil when the file of somebody else is gone or has another session, or the own session has ended. A
// new value changes nothing, and each refused write would cost the cluster a rev.
func (h *heldFile) awaitVacancy(ctx context.Context, taken takenError) error {
	watching, stop := h.whileSessionLives(ctx)
	defer stop()
	exists := false
	for ev, err := range h.client.WatchState(watching, h.Path) {
		switch {
		case watching.Err() != nil:
			return nil
		case err != nil:
			return err
		case ev.IsSet() && ev.Session == taken.session:
			exists = true
		case !ev.IsStateEnd(), !exists:
			return nil
		}
	}
	return nil
}
