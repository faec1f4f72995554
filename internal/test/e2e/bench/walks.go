package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

const (
	fewFiles, manyFiles = 10_000, 100_000

	// maxGrowth is the goal for ten times as many files. Quadratic growth would be 100.
	maxGrowth = 20.0

	// The writer replaces the whole history of the node in two seconds, so a slow listing outlives its rev.
	writeInterval = 2 * time.Millisecond
	walkHistory   = "500"

	walkTimeout = 3 * time.Minute
)

// A walk is a command that visits every file in /big. Half of them are in /big/flat, and the others in directories of five.
type walk struct {
	args     string
	template string // for render
	endless  bool   // it is stopped when it has printed a line for each file
}

// walks are in the order in which they run: some read what an earlier one has written.
var walks = []walk{
	{args: "import /big tree.json"},
	{args: "ls /big/flat"},
	{args: "find /big"},
	{args: "find -json /big"},
	{args: "show /big"},
	{args: "watch -state -json /big", endless: true},
	{args: "log /big"},
	{args: "export -json /big copy"},
	{args: "export /big dir"},
	{args: "import -n /other dir"},
	{args: "import -n /other copy"},
	{args: "backup backup"},
	{args: "inspect backup /big/**"},
	{args: "restore -n backup /big"},
	{args: "files", template: `{{range files "/big"}}{{.Body}}{{end}}`},
	{args: "get for each file", template: `{{range files "/big"}}{{get .Path}}{{end}}`},
	{args: "ls for each file", template: `{{range files "/big/flat"}}{{range ls (print "big/dirs/" .Name)}}{{.Value}}{{end}}{{end}}`},
	{args: "files for each file", template: `{{range files "/big/flat"}}{{range files (print "/big/dirs/" .Name "/*")}}{{.Body}}{{end}}{{end}}`},
	{args: "del -r /big"},
	{args: "restore backup /big"},
}

// A cost is the CPU time of a command and its node, and the peak memory of the command.
type cost struct{ seconds, megabytes float64 }

// measureWalks measures CPU time, which depends less on other load than the elapsed time.
func measureWalks(r *report.Run) error {
	few, err := walkAll(r, fewFiles)
	if err != nil {
		return err
	}
	many, err := walkAll(r, manyFiles)
	if err != nil {
		return err
	}
	worstTime, worstMemory := 0.0, 0.0
	for i, w := range walks {
		what := "`doozer " + w.args + "`"
		if w.template != "" {
			what = "template: " + w.args
		}
		r.Add(report.Plain(what+", 10,000 / 100,000 files", "%.2f / %.2f s of CPU, %.0f / %.0f MB",
			few[i].seconds, many[i].seconds, few[i].megabytes, many[i].megabytes))
		worstTime, worstMemory = max(worstTime, many[i].seconds/few[i].seconds), max(worstMemory, many[i].megabytes/few[i].megabytes)
	}
	r.Add(report.AtMost("CPU time of a command for 100,000 files, to that for 10,000: the worst", maxGrowth, worstTime, "%.1f", ""))
	r.Add(report.AtMost("memory of a command for 100,000 files, to that for 10,000: the worst", maxGrowth, worstMemory, "%.1f", ""))
	return nil
}

func walkAll(r *report.Run, files int) (costs []cost, err error) {
	dir, err := os.MkdirTemp("", "doozer-walks-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	if err := os.WriteFile(filepath.Join(dir, "tree.json"), treeJSON(files), 0o600); err != nil {
		return nil, err
	}
	err = withNode(r, func(n *e2e.Node) error {
		ctx, stop := context.WithCancel(context.Background())
		var writer errgroup.Group
		writer.Go(func() error { return writeSteadily(ctx, n.Addr) })
		var failed error
		for _, w := range walks {
			c, err := w.run(r.Bins.Doozer, n, dir, files)
			costs, failed = append(costs, c), errors.Join(failed, err)
		}
		stop()
		return errors.Join(failed, writer.Wait())
	}, "-hist", walkHistory)
	return costs, err
}

func treeJSON(files int) []byte {
	const value = `"10.0.0.1:8046"`
	var flat, dirs []string
	for i := range files / 2 {
		flat = append(flat, fmt.Sprintf(`"n%d":%s`, i, value))
	}
	for i := range files / 10 {
		dirs = append(dirs, fmt.Sprintf(`"n%d":{"a":%s,"b":%[2]s,"c":%[2]s,"d":%[2]s,"e":%[2]s}`, i, value))
	}
	return fmt.Appendf(nil, `{"flat":{%s},"dirs":{%s}}`, strings.Join(flat, ","), strings.Join(dirs, ","))
}

func writeSteadily(ctx context.Context, addr string) error {
	c, err := client.Dial(ctx, addr)
	if err != nil {
		return err
	}
	defer c.Close()
	for tick := time.Tick(writeInterval); ; <-tick {
		if _, err := c.Set(ctx, "/pulse", client.Clobber, nil); ctx.Err() != nil {
			return nil
		} else if err != nil {
			return fmt.Errorf("the writer: %w", err)
		}
	}
}

func (w walk) run(doozer string, n *e2e.Node, dir string, files int) (cost, error) {
	args := strings.Fields(w.args)
	if w.template != "" {
		args = strings.Fields("render -once -template - /big -")
	}
	ctx, cancel := context.WithTimeout(context.Background(), walkTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, doozer, append([]string{"-a", n.Addr}, args...)...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Env, cmd.Stdin, cmd.Stderr = dir, e2e.Environ(), strings.NewReader(w.template), &stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return cost{}, err
	}
	before, err := n.ProcessorTime()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return cost{}, err
	}
	lines := 0
	for s := bufio.NewScanner(out); w.endless && lines < files && s.Scan(); {
		lines++
	}
	if lines == files {
		cancel()
	}
	_, _ = io.Copy(io.Discard, out) // Wait reports a failure
	if err := cmd.Wait(); err != nil && lines < files {
		return cost{}, fmt.Errorf("%s with %d files: %w: %s", w.args, files, err, &stderr)
	}
	after, err := n.ProcessorTime()
	peak := float64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss)
	if runtime.GOOS != "darwin" { // which counts bytes
		peak *= 1 << 10
	}
	return cost{(cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime() + after - before).Seconds(), peak / 1e6}, err
}
