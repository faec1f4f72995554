package faults

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// chaosHistory is -hist of the hosts of a Chaos.
const chaosHistory = 5000

// bystanders are the watchers of a quiet directory, and a mirror of the directory into which the operator imports. None of
// them may end while the cluster keeps its data.
type bystanders struct {
	model *Model
	link  clientLink // of those in this process
	check func() error
}

func (b *bystanders) start(ctx context.Context, s *Site) (Checks, error) {
	quiet, err := newFeed(ctx, s)
	if err != nil {
		return Checks{}, err
	}
	config := s.config(cluster.UpTo(s.Cluster.Hosts)...)
	config.DialFunc = b.link.dial
	cl, err := s.dialConfig(ctx, config)
	if err != nil {
		return Checks{}, err
	}
	quiet.followByCommand(s.Bins.Doozer, quiet.dir)
	quiet.followByClient(cl)
	checkMirror := startMirror(ctx, s, cl, teamDir+"/**")
	b.check = func() error { return inTurn(quiet.check, checkMirror) }
	return Checks{During: b.check, Round: b.check, Lost: quiet.lost}, b.check()
}

// missedImports is an action that changes more files than the history has, while the bystanders have no network.
func (b *bystanders) missedImports() Fault {
	m := b.model
	importUnseen := func() error {
		b.link.setDown(true)
		defer b.link.setDown(false)
		for range chaosHistory/teamFiles + 1 {
			if err := m.importCount(teamFiles); err != nil {
				return err
			}
		}
		return m.makeMistake()
	}
	return m.action("watchers miss large imports", func() error { return inTurn(b.check, importUnseen, b.check) })
}

// startMirror keeps a copy of some files with Client.Follow. check waits until that equals the files of the cluster.
func startMirror(ctx context.Context, s *Site, cl *client.Client, glob string) (check func() error) {
	var published atomic.Pointer[tree]
	ended, end := context.WithCancelCause(context.Background())
	s.Go(func() {
		files := tree{}
		for e, err := range cl.Follow(ctx, glob) {
			switch {
			case err != nil:
				end(Violation("Client.Follow has ended: %w", err))
				return
			case e.IsSet():
				files[e.Path] = string(e.Body)
			case e.IsDel():
				delete(files, e.Path)
			case published.Load() != nil:
				s.Count("gaps of the mirror")
			}
			if !e.More {
				published.Store(new(maps.Clone(files)))
			}
		}
	})
	return func() error {
		return s.do("the mirror equals "+glob, func(ctx context.Context, cl *client.Client) error {
			files, err := walk(ctx, cl, glob, client.Now)
			if err := errors.Join(context.Cause(ended), err); err != nil {
				return err
			}
			want := tree{}
			for _, e := range files {
				want[e.Path] = string(e.Body)
			}
			if got := published.Load(); got == nil || !maps.Equal(want, *got) {
				return fmt.Errorf("it differs from these %d files", len(want))
			}
			return nil
		})
	}
}

// A clientLink is the network of a client in this process.
type clientLink struct {
	mu     sync.Mutex
	isDown bool
	conns  []net.Conn
}

func (l *clientLink) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	nc, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isDown {
		nc.Close()
		return nil, syscall.ENETUNREACH
	}
	l.conns = append(l.conns, nc)
	return nc, nil
}

// setDown closes all connections, and says whether new ones fail.
func (l *clientLink) setDown(isDown bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, nc := range l.conns {
		nc.Close()
	}
	l.isDown, l.conns = isDown, nil
}
