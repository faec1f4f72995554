package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/client"
)

// Each file in /busy and /quiet is written once. So the tree at the end says which events a watch must have had. A change is
// the text "PATH REV".

const (
	writeInterval = 200 * time.Millisecond
	lastBusyFile  = "/busy/last"
)

// resumingWatch runs the watch of an earlier release. That exits if it finds no server for 8 to 10 seconds, whatever the
// servers do. Only then is it started again, after its last event; runOutage checks that the outage was that long.
const resumingWatch = `
trap 'kill $!; exit' TERM
rev=$1
while :; do
	"$0" -r "$rev" watch "$2" 2>error.$$ &
	wait $!
	cat error.$$ >&2
	grep -qE '^Error: ([0-9.]+:8046: |no server found)' error.$$ && ! grep -q 'another cluster than' error.$$ || exit 1
	echo >>` + givenUpFile + `
	last=$(grep -aE '^/[^ ]+ [0-9]+ (set|del) ' /proc/$$/fd/1 | tail -1 | cut -d' ' -f2)
	rev=$((${last:-rev - 1} + 1))
	until sleep 3 && "$0" nop 2>/dev/null; do :; done
done`

// givenUpFile has a byte for each time that a resumingWatch has exited.
const givenUpFile = "given-up"

// releasedPatience is the outage that the watches of earlier releases survive in any case.
const releasedPatience = client.DefaultRetryFor - client.DefaultMaxBackoff

func (s *site) givenUp() int { return len(contentOf(filepath.Join(s.dir, givenUpFile))) }

func (s *site) startWatches() error {
	first, err := s.client.Set(s.ctx, "/quiet/first", client.Missing, nil)
	if err != nil {
		return err
	}
	s.startWriter()
	for i, doozer := range append([]string{s.bins.Doozer}, s.released...) {
		for _, w := range [][2]string{{"/quiet/*", "/quiet"}, {"/busy/*", "/busy"}, {"/**", "/busy"}} {
			command := []string{doozer, "-r", fmt.Sprint(first), "watch", w[0]}
			if i > 0 {
				command = []string{"bash", "-c", resumingWatch, doozer, fmt.Sprint(first), w[0]}
			}
			p := s.start(command...)
			s.verdicts = append(s.verdicts, func() error { return s.checkWatch(p, w[1]) })
		}
	}
	s.startEvents(first)
	s.startWait(first + 1)
	return inTurn(s.startEtcdWatch, s.startRender)
}

// startWriter writes files until the first verdict. Each one that was acknowledged must be there then.
func (s *site) startWriter() {
	writing, stop := context.WithCancel(s.ctx)
	done := make(chan []string, 1)
	go func() {
		var acknowledged []string
		for n := 0; writing.Err() == nil && s.pause(writeInterval); n++ {
			path := fmt.Sprint("/busy/", n)
			if rev, err := s.client.Set(s.ctx, path, client.Missing, nil); err == nil {
				acknowledged = append(acknowledged, fmt.Sprint(path, " ", rev))
			}
		}
		done <- acknowledged
	}()
	s.verdicts = append(s.verdicts, func() error {
		stop()
		acknowledged := <-done
		if err := inTurn(s.put(lastBusyFile, ""), s.put("/quiet/last", "")); err != nil {
			return err
		}
		stored, err := s.changesOf("/busy/*")
		for _, change := range acknowledged {
			if err == nil && !slices.Contains(stored, change) {
				return fmt.Errorf("the acknowledged write %s is lost", change)
			}
		}
		fmt.Fprintf(s.out, "%d acknowledged writes, %d events\n", len(acknowledged), len(stored))
		return err
	})
}

func (s *site) put(path, body string) func() error {
	return func() error {
		if err := s.client.Nop(s.ctx); err != nil { // unlike a write, it is repeated if the connection is broken
			return err
		}
		_, err := s.client.Set(s.ctx, path, client.Clobber, []byte(body))
		return err
	}
}

// changesOf returns the changes that have made the files that match glob, in their order.
func (s *site) changesOf(glob string) (changes []string, err error) {
	var files []client.Event
	for ev, err := range s.client.Walk(s.ctx, glob, client.Now) {
		if err != nil {
			return nil, err
		}
		files = append(files, ev)
	}
	slices.SortFunc(files, func(a, b client.Event) int { return cmp.Compare(a.Rev, b.Rev) })
	for _, ev := range files {
		changes = append(changes, fmt.Sprint(ev.Path, " ", ev.Rev))
	}
	return changes, nil
}

func (s *site) checkWatch(p *program, dir string) error {
	if err := s.awaitOutput(p, dir+"/last "); err != nil {
		return err
	}
	return s.compare(p.String(), dir, regexp.MustCompile(`(?m)^`+dir+`/\w+ \d+`).FindAllString(p.output(), -1))
}

// compare checks that a watcher has seen exactly the changes of a directory.
func (s *site) compare(who, dir string, seen []string) error {
	want, err := s.changesOf(dir + "/*")
	if err != nil || slices.Equal(seen, want) {
		return err
	}
	for len(seen) > 0 && len(want) > 0 && seen[0] == want[0] {
		seen, want = seen[1:], want[1:]
	}
	return fmt.Errorf("%s has seen %q where the tree has %q", who, seen[:min(3, len(seen))], want[:min(3, len(want))])
}

// startWait waits through all outages with a single call.
func (s *site) startWait(from int64) {
	done := make(chan error, 1)
	go func() {
		ev, err := s.client.Wait(s.ctx, "/quiet/*", from)
		if ev.Path != "/quiet/last" {
			s.fail(fmt.Errorf("Client.Wait has returned %q, %v", ev.Path, err))
		}
		done <- err
	}()
	s.verdicts = append(s.verdicts, func() error { return s.await("Client.Wait returns", func() bool { return len(done) > 0 }) })
}

// etcdWatch watches a quiet key. etcdctl asks its server to cancel the watch if that runs without a quorum. Only then is it
// started again, from the old revision. The waiting etcdctl lock has a watch that does not ask for this.
const etcdWatch = `
trap 'kill $!; exit' TERM
first=$(etcdctl put -w fields quiet first | sed -n 's/"Revision" : //p') && rev=$first
while :; do
	etcdctl watch --rev "$rev" quiet 2>error.$$ &
	wait $!
	cat error.$$ >&2
	grep -q 'etcdserver: no leader' error.$$ || exit 1
	rev=$((first + 1))
	sleep 0.5
done`

func (s *site) startEtcdWatch() error {
	const file, want = "/etcd/kv/quiet", "PUT\nquiet\nfirst\nPUT\nquiet\nlast\n"
	p := s.start("sh", "-c", etcdWatch)
	s.verdicts = append(s.verdicts, s.put(file, "last"), func() error {
		if err := s.awaitOutput(p, "last\n"); err != nil || p.output() == want {
			return err
		}
		return fmt.Errorf("etcdctl watch has printed %q", p.output())
	})
	return s.awaitOutput(p, "first\n")
}

func (s *site) startRender() error {
	file := filepath.Join(s.dir, "rendered")
	change := func(body string) error {
		return inTurn(s.put("/config", body), func() error {
			return s.await("doozer render writes "+body, func() bool { return contentOf(file) == body })
		})
	}
	s.start(s.bins.Doozer, "render", "/config", file)
	s.verdicts = append(s.verdicts, func() error { return change("last") })
	return change("first")
}

// An eventSource reads /events with the default glob, and reconnects as a browser does.
type eventSource struct {
	lastID  string
	changes []string
	isDone  bool
}

func (s *site) startEvents(after int64) {
	done := make(chan []string, 1)
	go func() {
		e := eventSource{lastID: fmt.Sprint(after)}
		for n := 0; !e.isDone && s.pause(pollInterval); n++ {
			host, _, _ := net.SplitHostPort(s.cluster.Addr(n%s.hosts + 1))
			if err := e.read(s.ctx, "http://"+host+":8000/events"); err != nil {
				s.fail(err)
			}
		}
		done <- e.changes
	}()
	s.verdicts = append(s.verdicts,
		func() error { return s.await("/events has the last file", func() bool { return len(done) > 0 }) },
		func() error { return s.compare("/events", "/busy", <-done) })
}

// read reads one stream. A connection that fails is no error.
func (e *eventSource) read(ctx context.Context, url string) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	r.Header = http.Header{"Accept": {"text/event-stream"}, "Last-Event-ID": {e.lastID}}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		return nil
	}
	defer response.Body.Close()
	message := map[string]string{}
	for lines := bufio.NewScanner(response.Body); !e.isDone && lines.Scan(); {
		if field, value, _ := strings.Cut(lines.Text(), ": "); lines.Text() != "" {
			message[field] = value
			continue
		}
		if message["event"] == "too-late" {
			return fmt.Errorf("/events after %s is too late: %s", e.lastID, message["data"])
		}
		var ev client.Event
		if json.Unmarshal([]byte(message["data"]), &ev) == nil && strings.HasPrefix(ev.Path, "/busy/") {
			e.changes, e.isDone = append(e.changes, fmt.Sprint(ev.Path, " ", ev.Rev)), ev.Path == lastBusyFile
		}
		e.lastID = cmp.Or(message["id"], e.lastID)
		clear(message)
	}
	return nil
}
