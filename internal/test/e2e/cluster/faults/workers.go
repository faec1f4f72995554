package faults

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ha/doozerd/client"
)

const (
	workerCount  = 3                      // compete for each file
	contestPause = 300 * time.Millisecond // the average between two files
	shortTimeout = 30 * time.Millisecond  // an impatient command gives up within this time, often amid its write
)

// Workers is the workload of scripts that take jobs, and move and delete files. No job may have two winners, and no file
// may be in two places or in none. A command that fails without the words "outcome unknown" must never take effect.
func Workers(ctx context.Context, s *Site) (Checks, error) {
	w := &workers{s: s, dir: s.NewName(appsDir + "/work")}
	s.Go(func() {
		kinds := []func(context.Context, string) contest{w.takeJob, w.moveFile, w.deleteFile}
		for i := 0; Pause(ctx, rand.N(2*contestPause)); i++ {
			c := kinds[i%len(kinds)](ctx, fmt.Sprint(w.dir, "/", i, "/new"))
			w.mu.Lock()
			w.contests = append(w.contests, c)
			w.mu.Unlock()
		}
	})
	check := func() error { return inTurn(w.awaitWinner, w.check) }
	return Checks{During: w.awaitWinner, Round: check, End: w.check}, nil
}

type workers struct {
	s   *Site
	dir string

	mu       sync.Mutex
	contests []contest // whose commands have all exited
}

// A verdict is what a script learns from the status and the error of a command.
type verdict string

const (
	succeeded verdict = "succeed"
	refused   verdict = "are refused"
	inDoubt   verdict = "have an unknown outcome"
)

// nowhere is the place of a file that does not exist.
const nowhere = ""

// An attempt is one command that writes.
type attempt struct {
	args    []string
	place   string // of the file, if the command takes effect
	verdict verdict
	said    string
}

// A contest is the life of one file, in a directory of its own. No command is repeated, so the place of the file shows
// which commands have taken effect.
type contest struct {
	creation attempt
	rivals   []attempt // run at the same time, if the creation has succeeded
}

// run runs doozer, and also returns what it has printed.
func (w *workers) run(ctx context.Context, place string, args ...string) (a attempt, out string) {
	timeout := time.Duration(0) // so that the errors of servers arrive, too
	if rand.IntN(4) == 0 {
		timeout = rand.N(shortTimeout)
	}
	var said strings.Builder
	cmd := w.s.command(ctx, w.s.Cluster.Secret, append([]string{w.s.Bins.Doozer, "-timeout", timeout.String()}, args...)...)
	cmd.Stdin, cmd.Stderr = strings.NewReader("work"), &said
	printed, err := cmd.Output()
	a = attempt{args: args, place: place, verdict: refused, said: said.String()}
	switch {
	case err == nil:
		a.verdict = succeeded
	case strings.Contains(a.said, "outcome unknown"), ctx.Err() != nil: // the end of the workload kills the command
		a.verdict = inDoubt
	}
	w.s.Count(fmt.Sprint("commands of workers that ", a.verdict))
	return a, strings.TrimSpace(string(printed))
}

// compete lets all workers delete one rev of a file. Each also writes the file to its own place, unless that is nowhere.
func (w *workers) compete(ctx context.Context, creation attempt, rev string, placeOf func(worker int) string) contest {
	if creation.verdict != succeeded {
		return contest{creation: creation}
	}
	rivals := make([]attempt, workerCount)
	var all sync.WaitGroup
	for i := range rivals {
		args := []string{"txn", "check " + creation.place + " " + rev, "del " + creation.place + " -1"}
		place := placeOf(i)
		if place != nowhere {
			args = append(args, "set "+place+" 0 < -")
		}
		all.Go(func() { rivals[i], _ = w.run(ctx, place, args...) })
	}
	all.Wait()
	return contest{creation, rivals}
}

func (w *workers) takeJob(ctx context.Context, file string) contest {
	creation, rev := w.run(ctx, file, "put", file, "work")
	return w.compete(ctx, creation, rev, func(int) string { return nowhere })
}

func (w *workers) moveFile(ctx context.Context, file string) contest {
	creation, rev := w.run(ctx, file, "set", file, "0")
	return w.compete(ctx, creation, rev, func(worker int) string { return fmt.Sprint(path.Dir(file), "/worker", worker) })
}

// deleteFile has only one worker, because del also succeeds for a missing file.
func (w *workers) deleteFile(ctx context.Context, file string) contest {
	creation, rev := w.run(ctx, file, "put", file, "work")
	if creation.verdict != succeeded {
		return contest{creation: creation}
	}
	guard := []string{rev, "-1"}[rand.IntN(2)] // the client may send only the first kind again
	deletion, _ := w.run(ctx, nowhere, "del", file, guard)
	return contest{creation, []attempt{deletion}}
}

func (w *workers) finished() []contest {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.contests)
}

// awaitWinner waits for a transaction that succeeds, so that workers cannot pass by failing all the time.
func (w *workers) awaitWinner() error {
	before := len(w.finished())
	isWon := func(c contest) bool { return len(c.rivals) == workerCount && len(c.placesOf(succeeded)) > 0 }
	return w.s.Await("a worker takes a job or moves a file", func(context.Context) error {
		if !slices.ContainsFunc(w.finished()[before:], isWon) {
			return errors.New("no transaction succeeds")
		}
		return nil
	})
}

// check also judges the contests of earlier rounds, because a write may take effect late.
func (w *workers) check() error {
	contests := w.finished()
	return w.s.do("the files of the workers are read", func(ctx context.Context, cl *client.Client) error {
		files, err := walk(ctx, cl, w.dir+"/**", client.Now)
		if err != nil {
			return err
		}
		places := map[string][]string{}
		for _, f := range files {
			places[path.Dir(f.Path)] = append(places[path.Dir(f.Path)], f.Path)
		}
		for _, c := range contests {
			found := places[path.Dir(c.creation.place)]
			if fault := c.judge(found); fault != "" {
				return Violation("%s: the store has %q after %q", fault, found, c)
			}
		}
		return nil
	})
}

// placesOf returns the places of the rivals with one verdict.
func (c contest) placesOf(v verdict) (places []string) {
	for _, a := range c.rivals {
		if a.verdict == v {
			places = append(places, a.place)
		}
	}
	return places
}

// judge returns what is wrong if the file is found at these places, or "".
func (c contest) judge(found []string) string {
	place, winners := nowhere, c.placesOf(succeeded)
	if len(found) > 0 {
		place = found[0]
	}
	possible := append(c.placesOf(inDoubt), c.creation.place)
	switch {
	case len(winners) > 1:
		return "a file has several winners"
	case len(found) > 1:
		return "a file is in several places"
	case len(winners) == 1:
		possible = winners
	case c.creation.verdict == refused:
		possible = []string{nowhere}
	case c.creation.verdict == inDoubt:
		possible = append(possible, nowhere)
	}
	switch {
	case slices.Contains(possible, place):
		return ""
	case c.creation.verdict == refused, slices.Contains(c.placesOf(refused), place):
		return `a command has failed without "outcome unknown", and has taken effect`
	}
	return "an acknowledged write is lost"
}
