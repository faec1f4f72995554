package faults

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/ctl"
)

// master is the program of the candidates: a script without exec, whose server runs in a process group of its own. The
// server holds a lock of the operating system, so two at once cannot go unnoticed. The file $0 gets a line for each term.
// After SIGTERM, the server takes a moment to save its data.
const (
	master = `timeout 1000h sh -c "$1" "$0"; echo never`
	server = `exec 9>>"$0"; flock -n 9 || echo twice >&9
		trap 'trap "" TERM; sleep 0.2; echo saved >&2; exit' TERM
		echo $DOOZER_LOCK_TOKEN >&9; sleep 1000000 & echo $DOOZER_LOCK_TOKEN; wait`
)

// An Election has candidates that run doozer elect. There are never two masters, and their tokens ascend. The master
// stays, except after a jump, or if faults of a quorum stop all writes for a third of the ttl. A master that is stopped has
// its time.
type Election struct {
	TTL time.Duration

	s          *Site
	ctx        context.Context
	path       string
	terms      string // the file of master
	candidates []*program
}

// Start is the [Workload].
func (e *Election) Start(ctx context.Context, s *Site) (Checks, error) {
	e.s, e.ctx = s, ctx
	e.path, e.terms = s.NewName(appsDir+"/master"), filepath.Join(s.Dir, s.NewName("terms"))
	e.candidates = []*program{e.nominate(), e.nominate()}
	checks := Checks{During: e.check, Round: e.check, Lost: e.lost, End: e.failOver, Lasts: Jumped}
	return checks, e.check()
}

func (e *Election) nominate() *program {
	return e.s.startProgram(e.ctx, e.s.Bins.Doozer, "elect", "-ttl", e.TTL.String(), e.path, "host",
		"sh", "-c", master, e.terms, server)
}

// isSuspended reports whether locks are suspended, as after a jump.
func (s *Site) isSuspended() (bool, error) {
	files, err := s.files("/ctl/suspended")
	return len(files) > 0, err
}

// check does not wait out a suspension, so that further faults happen during it.
func (e *Election) check() error {
	if suspended, err := e.s.isSuspended(); err != nil || suspended {
		return errors.Join(err, e.checkCandidates(), e.checkTerms())
	}
	_, err := e.awaitMaster()
	return err
}

// checkCandidates replaces those that have exited with a reason.
func (e *Election) checkCandidates() error {
	for k, p := range e.candidates {
		if !p.hasExited() {
			continue
		}
		since := p.exitedAt.Add(-e.TTL)
		if !e.s.lackedQuorumSince(since) || !e.s.pausedSince(since, e.TTL/3) {
			return Violation("a candidate has ended although it could reach a working quorum: %w", p.checkRuns())
		}
		e.s.Count("candidates that exited in a long pause")
		e.candidates[k] = e.nominate()
	}
	return nil
}

func (e *Election) checkTerms() error {
	var last int64
	terms := strings.Fields(contentOf(e.terms))
	for _, term := range terms {
		token, err := strconv.ParseInt(term, 10, 64)
		if err != nil || token <= last {
			return Violation("%s has had two masters at once, or their tokens do not ascend: %v", e.path, terms)
		}
		last = token
	}
	return nil
}

// awaitMaster returns the index of the candidate whose token is the rev of the file, when the other one stands in line.
func (e *Election) awaitMaster() (k int, err error) {
	err = e.s.do(e.path+" has a master and a standby", func(ctx context.Context, cl *client.Client) error {
		if err := errors.Join(e.checkCandidates(), e.checkTerms()); err != nil {
			return err
		}
		files, err := walk(ctx, cl, e.path+"**", client.Now)
		files = slices.DeleteFunc(files, func(f client.Event) bool {
			return f.Path != e.path && !strings.HasPrefix(f.Path, e.path+ctl.QueueSuffix+"/")
		})
		if err != nil || len(files) < len(e.candidates) || files[0].Path != e.path {
			return errors.Join(err, fmt.Errorf("it has %d files", len(files)))
		}
		k = slices.IndexFunc(e.candidates, func(p *program) bool { return p.output() == fmt.Sprintln(files[0].Rev) })
		if k < 0 {
			return fmt.Errorf("no program runs with token %d", files[0].Rev)
		}
		return nil
	})
	return k, err
}

// lost waits until the master from before a jump has ended its program.
func (e *Election) lost(o Outcome) error {
	for k, p := range e.candidates {
		token, _ := strconv.ParseInt(strings.TrimSpace(p.output()), 10, 64) // 0 for a standby
		if o == Emptied || token == 0 && !p.hasExited() || token > e.s.sentinel {
			continue
		}
		if err := p.await("gives up its lock", p.hasExited); err != nil {
			return err
		}
		e.candidates[k] = e.nominate()
	}
	return nil
}

// maxSuspension is how long locks are suspended after a jump. That time does not count against the patience.
const maxSuspension = 72 * time.Second

// failOver stops the master. The standby must take over.
func (e *Election) failOver() error {
	for end := time.Now().Add(maxSuspension); time.Now().Before(end) && Pause(e.ctx, 5*pollInterval); {
		if suspended, _ := e.s.isSuspended(); !suspended { // awaitMaster reports errors
			break
		}
	}
	k, err := e.awaitMaster()
	if err != nil {
		return err
	}
	e.candidates[k].stop()
	<-e.candidates[k].exited
	if log := e.candidates[k].log(); !strings.Contains(log, "saved") {
		return Violation("doozer elect has ended before its server has saved the data: %q", log)
	}
	e.candidates[k] = e.nominate()
	_, err = e.awaitMaster()
	e.s.Count("failovers")
	return err
}

// shortTTL is the shortest that a session may have.
const shortTTL = 3 * time.Second

// Expiry opens sessions that nobody renews. None may end before its ttl, and each must end.
func Expiry(ctx context.Context, s *Site) (Checks, error) {
	cl, err := s.dial(ctx)
	if err != nil {
		return Checks{}, err
	}
	expire := func() (time.Duration, error) {
		members := s.Members()
		return s.abandonSession(ctx, cl, members[rand.IntN(len(members))], shortTTL)
	}
	return s.Expiring(ctx, "session", shortTTL, expire), nil
}

// abandonSession opens a session at a host, and lets a client wait for its end. It returns the time since before it began.
func (s *Site) abandonSession(ctx context.Context, cl *client.Client, n int, ttl time.Duration) (time.Duration, error) {
	var path string
	var rev int64
	began := time.Now()
	err := s.at(ctx, n, func(owner *client.Client) error {
		session, err := owner.OpenSession(ctx, client.SessionConfig{TTL: ttl})
		if err == nil {
			path = ctl.SessionDir + session.ID()
			rev, _, err = owner.Stat(ctx, path, client.Now)
		}
		return err
	})
	if err != nil || rev == client.Missing {
		return 0, errors.Join(err, client.ErrNoSession)
	}
	_, err = cl.Wait(ctx, path, rev+1)
	return time.Since(began), err
}

// Expiring repeats expire, which lets a session or a lease end by itself, and returns the time since before it began.
func (s *Site) Expiring(ctx context.Context, what string, ttl time.Duration, expire func() (time.Duration, error)) Checks {
	early, expired := make(chan error, 1), make(chan struct{}, 1)
	s.Go(func() {
		for Pause(ctx, ttl/10) {
			took, err := expire()
			switch {
			case err != nil: // it was not granted, or there was a jump
			case took < ttl:
				early <- Violation("a %s with a ttl of %v has expired after %v", what, ttl, took)
				return
			default:
				s.Count(what + "s that expired in time")
				select {
				case expired <- struct{}{}:
				default:
				}
			}
		}
	})
	check := func() error { // a jump ends all sessions, but then the workload is not checked
		select {
		case err := <-early:
			return err
		default:
			return nil
		}
	}
	end := func() error {
		select {
		case <-expired: // that was earlier
		default:
		}
		return s.Await("a "+what+" expires", func(context.Context) error {
			if err := check(); err != nil || len(expired) > 0 {
				return err
			}
			return errors.New("none has")
		})
	}
	return Checks{Round: check, End: end}
}
