package recorder

import (
	"context"
	"errors"
	"iter"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// FromClient returns a function for [Config.Open]: the source is a client that dial connects.
func FromClient(dial func(context.Context) (*client.Client, error)) func(context.Context) (Source, error) {
	return func(ctx context.Context) (Source, error) {
		cl, err := dial(ctx)
		if err != nil {
			return nil, err
		}
		return clientSource{cl}, nil
	}
}

type clientSource struct{ *client.Client }

var errOldServer = errors.New("the server is too old for a journal: it does not say which cluster it belongs to")

func (s clientSource) Describe(ctx context.Context) (d Description, err error) {
	id, _, err := s.Get(ctx, wire.ClusterPath, client.Now)
	if errors.Is(err, client.ErrBadPath) {
		err = errOldServer
	}
	if err != nil {
		return d, err
	}
	first, err := s.Rev(ctx)
	if err != nil {
		return d, err
	}
	origin, originRev, err := s.Get(ctx, ctl.OriginPath, client.Now)
	if err != nil {
		return d, err
	}
	name, _, err := s.Get(ctx, namePath, client.Now)
	if err != nil {
		return d, err
	}
	quorum, _, err := s.Get(ctx, ctl.QuorumPath, client.Now)
	if err != nil && !errors.Is(err, client.ErrIsDir) {
		return d, err
	}
	d.Quorum = ctl.ParseQuorum(string(quorum))
	if d.Rev, err = s.Rev(ctx); err != nil {
		return d, err
	}
	if first == 0 || epochOf(first) != epochOf(d.Rev) { // a node tells the id of a cluster before it installs the tree
		return d, errChanging
	}
	if d.Quorum.Commits() && originRev/store.JumpSize < d.Rev/store.JumpSize {
		origin = nil // the epoch has not written it yet, so it does not say what was adopted
	}
	if d.Scope, err = s.Scope(ctx); err != nil {
		return d, err
	}
	again, _, err := s.Get(ctx, wire.ClusterPath, client.Now)
	if err == nil && string(again) != string(id) { // a survivor has escaped meanwhile
		err = errChanging
	}
	d.Cluster, d.Name, d.Origin = string(id), string(name), ctl.ParseOrigin(origin)
	return d, err
}

// Scope is "" for the whole cluster.
func (s clientSource) Scope(ctx context.Context) (string, error) {
	scope, _, err := s.Get(ctx, wire.ScopePath, client.Now)
	if string(scope) == "null" {
		return "", nil
	}
	return string(scope), err
}

// Changes lets the server collect events.
func (s clientSource) Changes(ctx context.Context, rev int64, wanted bool) iter.Seq2[[]store.Event, error] {
	delay := collectInterval
	if wanted {
		delay = 0
	}
	return func(yield func([]store.Event, error) bool) {
		var events []store.Event
		for received, err := range s.WatchBlocks(ctx, everything, rev, delay) {
			events = events[:0]
			for i := range received {
				events = append(events, eventOf(&received[i]))
			}
			if !yield(events, err) {
				return
			}
		}
	}
}

func eventOf(ev *client.Event) store.Event {
	e := store.Event{Rev: ev.Rev, Op: store.Set, More: ev.More, Path: ev.Path, Body: ev.Body, Session: ev.Session, Time: ev.Time, LogIndex: ev.LogIndex, Key: ev.Key}
	e.Author, e.Seq = store.AuthorOf(store.Author{User: ev.User, Addr: ev.Addr, Client: ev.Client, Cause: ev.Cause}), ev.Seq
	if ev.IsDel() {
		e.Op = store.Del
	}
	return e
}

func (s clientSource) State(ctx context.Context) iter.Seq2[store.Event, error] {
	return func(yield func(store.Event, error) bool) {
		for ev, err := range s.WatchState(ctx, everything) {
			if !yield(eventOf(&ev), err) || err != nil || ev.IsStateEnd() {
				return
			}
		}
	}
}

func (s clientSource) Report(ctx context.Context, r *wire.JournalReport) error {
	_, err := s.ReportJournal(ctx, r, false)
	return err
}

func (s clientSource) AwaitSync(ctx context.Context, r *wire.JournalReport) (wanted bool, err error) {
	return s.ReportJournal(ctx, r, true)
}
