package faults

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/need"
)

// failoverTTL is the ttl of the sessions that must survive a fault.
const failoverTTL = 8 * time.Second

// All commands that run for long know only host 1, and must find the others. Short ones know all hosts.
func TestClientsSurviveTheFaultOfTheirServer(t *testing.T) {
	t.Parallel()
	for _, f := range ServerFaults {
		for _, storage := range []Storage{Memory, Durable} {
			t.Run(fmt.Sprint(f.Name, ", ", storage), func(t *testing.T) {
				if f.Name != "killed" {
					need.Slow(t)
				}
				if !f.IsPossible(nil) {
					need.Missing(t, "network namespaces")
				}
				t.Parallel()
				s, err := ServerSite(bins, storage)
				assert.Equal(t, nil, err)
				t.Cleanup(func() {
					if t.Failed() {
						t.Log(s.Cluster.Logs())
					}
					s.Close()
				})
				surviveFault(t, s, f)
				assert.Equal(t, nil, errors.Join(s.Cluster.Complaints(), context.Cause(s.ctx)))
			})
		}
	}
}

// line waits for a line of standard output, counted from 0.
func (p *program) line(t *testing.T, k int) string {
	t.Helper()
	assert.Equal(t, nil, p.await(fmt.Sprint("prints line ", k), func() bool { return strings.Count(p.output(), "\n") > k }))
	return strings.Split(p.output(), "\n")[k]
}

func surviveFault(t *testing.T, s *Site, f Fault) {
	c := s.Cluster
	ctx, cancel := context.WithTimeout(s.ctx, 3*s.Patience)
	defer cancel()
	doozer := func(args ...string) ([]byte, error) {
		return s.command(ctx, "", append([]string{bins.Doozer, "-a", strings.Join(c.Addrs(c.Hosts), ",")}, args...)...).CombinedOutput()
	}
	awaitCopy := func(path string) error {
		return s.Await("the journal has "+path, func(context.Context) error {
			_, err := doozer("inspect", "copy", path)
			return err
		})
	}
	library, err := client.DialConfig(ctx, client.Config{Addrs: c.Addrs(1), FindMembers: true})
	assert.Equal(t, nil, err)
	defer library.Close()
	first, err := library.Set(ctx, "/count", client.Missing, []byte("0"))
	assert.Equal(t, nil, err)

	start := func(args ...string) *program {
		return s.startProgram(ctx, append([]string{bins.Doozer, "-a", c.Addr(1)}, args...)...)
	}
	job := func(args ...string) *program {
		return start(slices.Concat(args[:1], []string{"-ttl", failoverTTL.String()}, args[1:], []string{"sh", "-c", "echo $DOOZER_LOCK_TOKEN; exec sleep 1000"})...)
	}
	assert.Equal(t, nil, os.WriteFile(filepath.Join(s.Dir, "count.tmpl"), []byte(`{{get "/count"}}`+"\n"), 0o644))
	jobs := map[string]*program{"/lock": job("lock", "/lock"), "/master": job("elect", "/master", "a"), "/service": job("hold", "/service")}
	watch, render := start("watch", "-json", "-r", fmt.Sprint(first), "/count"), start("render", "-template", "count.tmpl", "/count", "-")
	wait := start("wait", "-r", fmt.Sprint(first), "/end")
	start("journal", "copy")
	tokens := map[string]string{}
	for path, j := range jobs {
		tokens[path] = j.line(t, 0)
	}
	standby := job("elect", "/master", "b")
	_, err = library.Wait(ctx, "/master.line/*", first)
	assert.Equal(t, nil, err)
	assert.Equal(t, "0", render.line(t, 0))
	watch.line(t, 0)
	assert.Equal(t, nil, awaitCopy("/count"))

	// Writes go on during the fault. Only one whose outcome is unknown may fail.
	injected := make(chan error, 1)
	go func() { injected <- f.Inject(s, s.Members()) }()
	acknowledged, count := []int{0}, 0
	write := func() {
		count++
		said, err := doozer("put", "/count", fmt.Sprint(count))
		if err == nil {
			acknowledged = append(acknowledged, count)
		} else if !strings.Contains(string(said), "may or may not") {
			t.Fatalf("write %d: %s", count, said)
		}
		count++
		_, err = library.Set(ctx, "/count", client.Clobber, fmt.Append(nil, count))
		if err == nil {
			acknowledged = append(acknowledged, count)
		} else if !errors.Is(err, client.ErrUnknownOutcome) {
			t.Fatalf("write %d: %v", count, err)
		}
		said, err = doozer("get", "/count")
		assert.Equal(t, nil, err, string(said))
	}
	for range 10 {
		write()
	}
	assert.Equal(t, nil, <-injected)
	write()

	survivor, err := s.dialConfig(ctx, s.config(s.Members()[1]))
	assert.Equal(t, nil, err)
	_, err = s.abandonSession(ctx, survivor, s.Members()[1], failoverTTL) // the others would have ended by then
	assert.Equal(t, nil, err)
	newest, _, err := survivor.GetLatest(ctx, "/count")
	assert.Equal(t, nil, err)
	for range 10 {
		got, err := doozer("get", "/count")
		assert.Equal(t, nil, err)
		assert.Equal(t, string(newest), strings.TrimSpace(string(got)))
	}
	before := len(acknowledged)
	write()
	assert.Equal(t, before+2, len(acknowledged))
	_, err = library.Set(ctx, "/end", client.Missing, nil)
	assert.Equal(t, nil, err)

	var applied []int
	for ev, err := range survivor.Watch(ctx, "/count", first) {
		assert.Equal(t, nil, err)
		n, _ := strconv.Atoi(string(ev.Body))
		assert.T(t, !slices.Contains(applied, n), "applied twice:", n)
		applied = append(applied, n)
		var seen struct{ Rev int64 }
		assert.Equal(t, nil, json.Unmarshal([]byte(watch.line(t, len(applied)-1)), &seen))
		assert.Equal(t, ev.Rev, seen.Rev)
		if n == count {
			break
		}
	}
	for _, n := range acknowledged {
		assert.T(t, slices.Contains(applied, n), "lost:", n)
	}
	assert.Equal(t, nil, render.awaitOutput(fmt.Sprintf("\n%d\n", count)))
	assert.T(t, strings.HasPrefix(wait.line(t, 0), "/end "))
	assert.Equal(t, nil, awaitCopy("/end"))
	for path, j := range jobs {
		rev, _, err := survivor.Stat(ctx, path, client.Now)
		assert.Equal(t, nil, err)
		assert.Equal(t, tokens[path], fmt.Sprint(rev), path)
		assert.Equal(t, nil, j.checkRuns())
		j.stop()
		<-j.exited
		assert.Equal(t, 128+int(syscall.SIGTERM), j.cmd.ProcessState.ExitCode(), path)
	}
	standby.line(t, 0)
}
