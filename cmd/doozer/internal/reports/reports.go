// Package reports tells the cluster that a step of a command keeps failing. A report is a session of its own, with a
// [ctl.Report] as its owner.
//
// Reporting must never delay or end the work of the command, and sends nothing while the command succeeds.
package reports

import (
	"context"
	"errors"
	"os"
	"sync"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/ctl"
)

// Times of a Reporter. Tests change them.
var (
	// Delay is how long a failure must last before it is reported.
	Delay = 4 * time.Second

	// Interval is the least time between two reports of one command.
	Interval = 10 * time.Second
)

// closeTimeout limits the request that ends a report. After a failure, the session expires by itself.
const closeTimeout = time.Second

// A Reporter keeps the report of one command up to date. It is safe for concurrent use.
type Reporter struct {
	warn    func(format string, args ...any)
	changed chan struct{} // has room for one

	mu     sync.Mutex
	wanted ctl.Report // without a Step while the command succeeds
}

// New returns the reporter of a command that works on a path or a glob.
func New(command, path string, warn func(format string, args ...any)) *Reporter {
	host, _ := os.Hostname() // without a name, the server still knows the address
	wanted := ctl.Report{Command: command, Path: path, Host: host, PID: os.Getpid()}
	return &Reporter{warn: warn, changed: make(chan struct{}, 1), wanted: wanted}
}

// Record takes the outcome of an attempt, and never waits. If failure is nil, the step does not matter.
func (r *Reporter) Record(step string, failure error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.wanted.Step == "" {
		r.wanted.Since = time.Now()
	}
	if failure == nil {
		step = ""
	}
	r.wanted.Step, r.wanted.Status = step, exitStatus(failure)
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

func exitStatus(failure error) int {
	var exit interface{ ExitCode() int }
	if errors.As(failure, &exit) {
		return max(0, exit.ExitCode())
	}
	return 0
}

// A session is the part of a client.Session that a report needs.
type session interface {
	Context() context.Context
	Close(context.Context) error
}

// Start begins to report through a client, until ctx ends. The function stop also waits for the end of the report.
func (r *Reporter) Start(ctx context.Context, cl *client.Client) (stop func()) {
	return r.start(ctx, func(ctx context.Context, owner string) (session, error) {
		return cl.OpenSession(ctx, client.SessionConfig{Owner: owner})
	})
}

// A Dialer connects to whichever cluster has the addresses now.
type Dialer func(context.Context) (*client.Client, error)

// StartAcrossClusters is Start for a client that must never start over in another cluster, because it is for a lock.
// The reports then get a client of their own.
func (r *Reporter) StartAcrossClusters(ctx context.Context, shared *client.Client, dial Dialer) (stop func()) {
	cl := shared
	closeOwn := func() {
		if cl != shared {
			cl.Close()
		}
	}
	stopPublishing := r.start(ctx, func(ctx context.Context, owner string) (session, error) {
		config := client.SessionConfig{Owner: owner}
		s, err := cl.OpenSession(ctx, config)
		if !errors.Is(err, client.ErrNewCluster) {
			return s, err
		}
		next, err := dial(ctx)
		if err != nil {
			return nil, err
		}
		closeOwn()
		cl = next
		return cl.OpenSession(ctx, config)
	})
	return func() {
		stopPublishing()
		closeOwn()
	}
}

type opener func(ctx context.Context, owner string) (session, error)

func (r *Reporter) start(ctx context.Context, open opener) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { (&publisher{Reporter: r, open: open}).run(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

// A publisher is the state of the goroutine that talks to the cluster.
type publisher struct {
	*Reporter
	open      opener
	session   session         // nil: there is no report
	lost      <-chan struct{} // closed when the session ends
	published ctl.Report
	attempted time.Time
	hasWarned bool
}

func (p *publisher) run(ctx context.Context) {
	defer p.withdraw()
	for ctx.Err() == nil {
		p.mu.Lock()
		wanted := p.wanted
		p.mu.Unlock()
		var due <-chan time.Time
		if wanted.Step == "" {
			p.withdraw()
		} else if wanted != p.published {
			due = time.After(max(Delay-time.Since(wanted.Since), Interval-time.Since(p.attempted)))
		}
		select {
		case <-due:
			p.publish(ctx, wanted)
		case <-p.lost:
			p.withdraw()
		case <-p.changed:
		case <-ctx.Done():
		}
	}
}

// publish opens the new session before it closes the old one, so that the failure stays visible.
func (p *publisher) publish(ctx context.Context, report ctl.Report) {
	ctx, cancel := context.WithTimeout(ctx, ctl.DefaultTTL)
	defer cancel()
	s, err := p.open(ctx, report.String())
	p.attempted = time.Now()
	switch {
	case err == nil:
		p.withdraw()
		p.session, p.lost, p.published = s, s.Context().Done(), report
	case errors.Is(err, client.ErrPermission) && !p.hasWarned:
		p.hasWarned = true
		p.warn("only this log has the failure: a report to the cluster needs the right to write some path")
	}
}

func (p *publisher) withdraw() {
	if p.session == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_ = p.session.Close(ctx) // see closeTimeout
	p.session, p.lost, p.published = nil, nil, ctl.Report{}
}
