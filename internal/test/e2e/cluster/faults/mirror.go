package faults

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/ha/doozerd/client"
)

const (
	mirrorDir   = "/mirror/"
	mirrorFiles = 32
)

// A mirror keeps a copy of some files by one watch. It must get each version that any client has seen, and each host must have
// exactly its files, with their revs, in the same cluster.
type mirror struct {
	s        *Site
	identity string // of the cluster

	mu     sync.Mutex
	events []fileVersion          // of the watch, since the last check
	files  map[string]fileVersion // as of that check
	seen   []fileVersion          // in answers to other clients, since then
	known  map[fileVersion]bool   // all events up to that check
}

type fileVersion struct {
	path, body string
	rev        int64
}

func (m *mirror) start(ctx context.Context, s *Site) (Checks, error) {
	m.s, m.files, m.known = s, map[string]fileVersion{}, map[fileVersion]bool{}
	cl, err := s.dial(ctx)
	if err != nil {
		return Checks{}, err
	}
	identity, last, err := cl.Get(ctx, "@cluster", client.Now)
	if err != nil {
		return Checks{}, err
	}
	m.identity = string(identity)
	s.Go(func() {
		for e, err := range cl.Watch(ctx, mirrorDir+"*", last+1) {
			if err != nil || e.Rev <= last {
				s.Fail(errors.Join(fmt.Errorf("the watch has got rev %d after rev %d", e.Rev, last), err))
				return
			}
			last = e.Rev
			m.mu.Lock()
			m.events = append(m.events, fileVersion{e.Path, string(e.Body), e.Rev})
			m.mu.Unlock()
		}
	})
	return Checks{Round: func() error { return m.check(s.Members()...) }, Lasts: Emptied}, nil
}

// write and read are the requests of the other clients.
func (m *mirror) write(ctx context.Context, cl *client.Client) (err error) {
	v := fileVersion{path: fmt.Sprint(mirrorDir, rand.IntN(mirrorFiles)), body: fmt.Sprintf("%x", rand.Uint64())}
	if v.rev, err = cl.Set(ctx, v.path, client.Clobber, []byte(v.body)); err == nil {
		m.s.NoteWrite(v.rev)
		m.note(ctx, v)
	}
	return err
}

func (m *mirror) read(ctx context.Context, cl *client.Client) error {
	path := fmt.Sprint(mirrorDir, rand.IntN(mirrorFiles))
	body, rev, err := cl.Get(ctx, path, client.Now)
	if err == nil && rev > 0 {
		m.s.Count("reads")
		m.note(ctx, fileVersion{path, string(body), rev})
	}
	return err
}

// note records an answer, and lets its client rest for a moment.
func (m *mirror) note(ctx context.Context, v fileVersion) {
	m.mu.Lock()
	m.seen = append(m.seen, v)
	m.mu.Unlock()
	Pause(ctx, rand.N(10*time.Millisecond))
}

// check runs while the other clients rest.
func (m *mirror) check(hosts ...int) error {
	rev, err := m.s.put(mirrorDir+"marker", "")
	if err != nil {
		return err
	}
	if err := m.s.Await("the watch has the marker", func(context.Context) error { return m.advance(rev) }); err != nil {
		return err
	}
	return m.s.Await("the mirrored files are read", func(ctx context.Context) error {
		return m.s.atEach(ctx, hosts, func(cl *client.Client, _ int) error {
			identity, _, idErr := cl.Get(ctx, "@cluster", client.Now)
			files, err := walk(ctx, cl, mirrorDir+"*", rev)
			has := map[string]fileVersion{}
			for _, f := range files {
				has[f.Path] = fileVersion{f.Path, string(f.Body), f.Rev}
			}
			switch err := errors.Join(idErr, err); {
			case err != nil:
				return err
			case string(identity) != m.identity:
				return Violation("the cluster is %s, and was %s", identity, m.identity)
			case !maps.Equal(has, m.files):
				return Violation("rev %d has %v, and the watch has seen %v", rev, has, m.files)
			}
			return nil
		})
	})
}

// advance applies the events up to a rev, once the watch has got that.
func (m *mirror) advance(rev int64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.events) == 0 || m.events[len(m.events)-1].rev < rev {
		return fmt.Errorf("it lacks rev %d", rev)
	}
	for ; len(m.events) > 0 && m.events[0].rev <= rev; m.events = m.events[1:] {
		v := m.events[0]
		m.files[v.path], m.known[v] = v, true
	}
	for _, v := range m.seen {
		if !m.known[v] {
			return Violation("a client has seen %+v, and the watch has not", v)
		}
	}
	m.seen = nil
	return nil
}
