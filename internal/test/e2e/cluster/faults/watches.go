package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ha/doozerd/client"
)

// appsDir has the files of applications. With users, their token is valid only there.
const appsDir = "/apps"

// A change is the write of a file.
type change struct {
	path string
	rev  int64
}

// A feed is a directory in which each file is written once. So its files say which events a watch must have had.
type feed struct {
	s         *Site
	ctx       context.Context
	dir       string
	first     int64 // the rev of its first file
	followers []follower

	mu           sync.Mutex
	acknowledged map[change]time.Time
}

// A follower watches a feed from its first file on.
type follower struct {
	name   string
	seen   func() []change
	runs   func() error // returns a violation if it has ended
	resume func()       // starts it again if it has ended with a reason; or nil
}

func newFeed(ctx context.Context, s *Site) (*feed, error) {
	f := &feed{s: s, ctx: ctx, dir: s.NewName(appsDir + "/feed"), acknowledged: map[change]time.Time{}}
	first, err := f.add()
	if err != nil {
		return nil, err
	}
	all, err := f.changes(first.rev) // an earlier attempt may have succeeded, too
	if err != nil {
		return nil, err
	}
	f.first = all[0].rev
	return f, nil
}

// add writes another file.
func (f *feed) add() (c change, err error) {
	err = f.s.do("a file is added to "+f.dir, func(ctx context.Context, cl *client.Client) error {
		c, err = f.write(ctx, cl)
		return err
	})
	return c, err
}

func (f *feed) write(ctx context.Context, cl *client.Client) (c change, err error) {
	c.path = f.s.NewName(f.dir + "/")
	c.rev, err = cl.Set(ctx, c.path, client.Missing, nil)
	if err == nil {
		f.s.NoteWrite(c.rev)
		f.mu.Lock()
		defer f.mu.Unlock()
		f.acknowledged[c] = time.Now()
	}
	return c, err
}

// keepBusy writes files until the workload ends.
func (f *feed) keepBusy(interval time.Duration) error {
	cl, err := f.s.dial(f.ctx)
	if err != nil {
		return err
	}
	f.s.Go(func() {
		for Pause(f.ctx, interval) {
			ctx, cancel := context.WithTimeout(f.ctx, requestTimeout)
			_, _ = f.write(ctx, cl) // any write may fail with its host
			cancel()
		}
	})
	return nil
}

// changes returns those that have made the present files, up to a rev and in their order.
func (f *feed) changes(upTo int64) (changes []change, err error) {
	files, err := f.s.files(f.dir + "/*")
	for _, e := range files {
		if e.Rev <= upTo {
			changes = append(changes, change{e.Path, e.Rev})
		}
	}
	slices.SortFunc(changes, func(a, b change) int { return cmp.Compare(a.rev, b.rev) })
	return changes, err
}

// files returns the present files that match a glob.
func (s *Site) files(glob string) (files []client.Event, err error) {
	err = s.do(glob+" is read", func(ctx context.Context, cl *client.Client) error {
		files, err = walk(ctx, cl, glob, client.Now)
		return err
	})
	return files, err
}

// check adds a file. Each acknowledged write must be there, and each follower must see exactly the changes up to that file.
func (f *feed) check() error {
	last, err := f.add()
	if err != nil {
		return err
	}
	want, err := f.changes(last.rev)
	if err != nil {
		return err
	}
	for c := range f.missing(want, func(c change) change { return c }) {
		if c.rev <= last.rev {
			return fmt.Errorf("the acknowledged write %v is lost", c)
		}
	}
	for _, w := range f.followers {
		if err := f.s.Await(w.name+" has the last event", func(context.Context) error { return w.compare(want) }); err != nil {
			return err
		}
	}
	return nil
}

// missing returns the acknowledged writes that are not among some changes, by some key.
func (f *feed) missing(changes []change, key func(change) change) map[change]time.Time {
	has := map[change]bool{}
	for _, c := range changes {
		has[key(c)] = true
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	missing := map[change]time.Time{}
	for c, at := range f.acknowledged {
		if !has[key(c)] {
			missing[c] = at
		}
	}
	return missing
}

func (w follower) compare(want []change) error {
	if w.resume != nil {
		w.resume()
	}
	seen := w.seen()
	for k, c := range seen[:min(len(seen), len(want))] {
		if c != want[k] {
			return Violation("%s has seen %v where the tree has %v", w.name, c, want[k])
		}
	}
	if err := w.runs(); err != nil || len(seen) >= len(want) {
		return err
	}
	return fmt.Errorf("it has %d of %d events", len(seen), len(want))
}

// maxJournalLag is how long before a crash a write must have been acknowledged to be in a journal for certain. The manual says
// about 0.2 seconds, and the rest is for busy machines. The summary counts the writes beyond the manual's time.
const maxJournalLag, usualJournalLag = 5 * time.Second, 300 * time.Millisecond

// lost checks a feed after a jump or a new beginning. Its watches may fail, but none may wait in silence.
func (f *feed) lost(o Outcome) error {
	last, err := f.add()
	if err != nil {
		return err
	}
	for _, w := range f.followers {
		if o == Emptied && w.resume == nil { // our own clients look for their cluster for an hour
			continue
		}
		err := f.s.Await(w.name+" fails or continues", func(context.Context) error {
			if w.runs() != nil || slices.Contains(w.seen(), last) {
				return nil
			}
			return errors.New("it is silent")
		})
		if err != nil {
			return err
		}
	}
	if o == Emptied || f.s.Storage != Journal {
		return nil
	}
	kept, err := f.changes(last.rev)
	for c, at := range f.missing(kept, func(c change) change { return change{path: c.path} }) {
		switch age := f.s.harm.crashedAt.Sub(at); {
		case err == nil && age > maxJournalLag:
			return fmt.Errorf("the write %v is lost, which was acknowledged %v before the crash", c, age)
		case age > usualJournalLag:
			f.s.Count(fmt.Sprint("lost writes that were older than ", usualJournalLag))
		}
	}
	return err
}

// giveUpTime is the shortest outage after which a watch of a cluster that is not durable may exit.
const giveUpTime = client.DefaultRetryFor - client.DefaultMaxBackoff

// noServer matches the end of what such a watch says. The address is that of a host, or of the load balancer.
var noServer = regexp.MustCompile(`(?m)^Error: ([0-9.]+:[0-9]+: |no server).*\n(.*\n){0,3}\z`)

// silentServer matches the same end if a server may still run, and so have the data.
var silentServer = regexp.MustCompile(`(?m)^Error: .*(no answer in time|no sign of life|no route to host).*\n(.*\n){0,3}\z`)

// followByCommand runs the watch of some doozer. If that gives up in a long outage, it is started again after its last event.
func (f *feed) followByCommand(doozer, glob string) {
	args := func(rev int64) []string { return []string{doozer, "-r", fmt.Sprint(rev), "watch", glob} }
	p := f.s.startProgram(f.ctx, args(f.first)...)
	events := regexp.MustCompile(`(?m)^(` + f.dir + `/\d+) (\d+) `)
	w := follower{name: p.String(), runs: p.checkRuns}
	w.seen = func() (seen []change) {
		for _, m := range events.FindAllStringSubmatch(p.output(), -1) {
			rev, _ := strconv.ParseInt(m[2], 10, 64) // it has only digits
			seen = append(seen, change{m[1], rev})
		}
		return seen
	}
	w.resume = func() {
		mustWait := isDurable(f.s) || silentServer.MatchString(p.log())
		mayGiveUp := doozer != f.s.Bins.Doozer || !mustWait
		if !mayGiveUp || !p.hasExited() || !noServer.MatchString(p.log()) || strings.Contains(p.log(), "another cluster than") {
			return
		}
		if seen := w.seen(); len(seen) > 0 && f.s.pausedSince(p.exitedAt.Add(-giveUpTime), giveUpTime) {
			f.s.Count("watches that gave up in a long outage, and were resumed")
			p.start(f.ctx, args(seen[len(seen)-1].rev+1)...)
		}
	}
	f.followers = append(f.followers, w)
}

// follow runs a watch in this process. It passes each change to see, and returns when it has failed.
func (f *feed) follow(name string, watch func(see func(change)) error) {
	var mu sync.Mutex
	var seen []change
	ended, end := context.WithCancelCause(context.Background())
	f.s.Go(func() {
		err := watch(func(c change) {
			mu.Lock()
			defer mu.Unlock()
			seen = append(seen, c)
		})
		end(Violation("%s has ended: %w", name, err))
	})
	f.followers = append(f.followers, follower{name: name, runs: func() error { return context.Cause(ended) }, seen: func() []change {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(seen)
	}})
}

func (f *feed) followByClient(cl *client.Client) {
	f.follow("Client.Watch", func(see func(change)) error {
		for e, err := range cl.Watch(f.ctx, f.dir+"/*", f.first) {
			if err != nil {
				return err
			}
			see(change{e.Path, e.Rev})
		}
		return errors.New("no error")
	})
}

// Watches is a busy feed, which doozer watch and package client follow.
func Watches(ctx context.Context, s *Site) (Checks, error) {
	f, err := newFeed(ctx, s)
	if err != nil {
		return Checks{}, err
	}
	for range 3 { // each chooses its server at random
		f.followByCommand(s.Bins.Doozer, f.dir+"/*")
	}
	cl, err := s.dial(ctx)
	if err != nil {
		return Checks{}, err
	}
	f.followByClient(cl)
	if err := f.keepBusy(pollInterval); err != nil {
		return Checks{}, err
	}
	return Checks{During: f.check, Round: f.check, Lost: f.lost}, f.check()
}
