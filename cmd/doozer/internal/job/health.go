package job

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/cmd/doozer/internal/reports"
	"github.com/ha/doozerd/cmd/doozer/internal/shell"
)

// Limits of health checks.
const (
	// DefaultInterval is the time between the starts of two checks.
	DefaultInterval = 2 * time.Second

	// MaxFailures is how many checks in a row must fail before a healthy service counts as unhealthy.
	MaxFailures = 3
)

// MinCheckTimeout is how long a check may take if the interval is shorter. Tests change it.
var MinCheckTimeout = 2 * time.Second

// A Check is a command that tells whether a service is healthy.
type Check struct {
	Line     string // for sh -c; "": the service is always healthy
	Interval time.Duration

	// Startup is for locks. If it is not 0, the check tests the program itself. So it begins only with the program,
	// which has this long to pass it.
	Startup time.Duration
}

// A phase is a time in which the verdict about a service stays the same.
type phase struct {
	context.Context       // ends with the phase; its cause is the failure that begins the next one
	failure         error // why the service is unhealthy; nil if it is healthy, was not checked yet, or is stopping
	isHealthy       bool
}

// bound returns a context that ends with ctx, or with the phase.
func (p phase) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(p.Context, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// A monitor runs a check again and again.
type monitor struct {
	cancel   context.CancelFunc // ends the checks; the last verdict stays
	running  sync.WaitGroup
	reporter *reports.Reporter

	mu         sync.Mutex
	now        phase
	endPhase   context.CancelCauseFunc
	failures   int  // in a row
	isStarting bool // the check tests the program itself, and has not passed yet
	isMuted    bool // failures are expected, and are not reported

	checkFailure    error // nil until the service counts as unhealthy
	registerFailure error // why hold cannot create its file
}

// startMonitor begins to check the service. Its first phase is unhealthy, unless there is no check.
func (j *job) startMonitor(check Check) *monitor {
	m := &monitor{cancel: func() {}, reporter: j.reporter, isStarting: check.Startup > 0}
	m.begin(check.Line == "", nil)
	if check.Line == "" {
		return m
	}
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	environ := slices.Clone(j.Program.Env)
	m.running.Go(func() {
		ticks := time.NewTicker(check.Interval)
		defer ticks.Stop()
		for err := check.run(ctx, environ); ctx.Err() == nil; err = check.run(ctx, environ) {
			m.record(err)
			select {
			case <-ticks.C:
			case <-ctx.Done():
				return
			}
		}
	})
	return m
}

// stop returns when the monitor has ended.
func (m *monitor) stop() {
	m.cancel()
	m.running.Wait()
}

// mute withdraws the report of a failure, and prevents later ones. The phases still follow the checks.
func (m *monitor) mute() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.isMuted = true
	m.report()
}

// recordRegistration takes the outcome of an attempt to create the file.
func (m *monitor) recordRegistration(failure error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.registerFailure = failure
	m.report()
}

// report passes the first step that fails to the reporter. The caller holds m.mu.
func (m *monitor) report() {
	switch {
	case m.isMuted:
		m.reporter.Record("", nil)
	case m.checkFailure != nil:
		m.reporter.Record("check", m.checkFailure)
	default:
		m.reporter.Record("register", m.registerFailure)
	}
}

func (c Check) run(ctx context.Context, environ []string) error {
	timeout := max(c.Interval, MinCheckTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timeout after %v", timeout))
	defer cancel()
	if err := shell.Probe(ctx, c.Line, environ); err != nil {
		return checkError{err}
	}
	return nil
}

type checkError struct{ cause error }

func (e checkError) Error() string { return "-check fails: " + console.Printable(e.cause.Error()) }
func (e checkError) Unwrap() error { return e.cause }

// record takes the result of one check.
func (m *monitor) record(failure error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.failures++; failure == nil {
		m.failures, m.isStarting = 0, false
	}
	recovers := failure == nil && !m.now.isHealthy
	if m.isMuted {
		failure = nil
	}
	isUnhealthy := m.failures >= MaxFailures && !m.isStarting
	if failure == nil || isUnhealthy {
		m.checkFailure = failure
		m.report()
	}
	breaks := m.failures == MaxFailures // also if it was never healthy: the user must learn why
	if recovers || breaks {
		endLast := m.endPhase
		m.begin(recovers, failure)
		endLast(failure)
	}
}

func (m *monitor) begin(isHealthy bool, failure error) {
	m.now = phase{isHealthy: isHealthy, failure: failure}
	m.now.Context, m.endPhase = context.WithCancelCause(context.Background())
}

// phase returns the current phase.
func (m *monitor) phase() phase {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.now
}

// awaitHealth returns the next healthy phase, or the last unhealthy one and false if ctx ends first. It calls report
// with each failure that begins a phase.
func (m *monitor) awaitHealth(ctx context.Context, report func(error)) (phase, bool) {
	for {
		p := m.phase()
		if p.isHealthy {
			return p, true
		}
		if p.failure != nil {
			report(p.failure)
		}
		select {
		case <-p.Done():
		case <-ctx.Done():
			return p, false
		}
	}
}
