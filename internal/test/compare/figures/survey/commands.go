package survey

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/ha/doozerd/internal/test/e2e"
)

// This file has the jobs that run doozer and etcdctl.

// commandJob runs a command beside a directory of so many files. etcdctl has no counterpart if theirs is empty.
func commandJob(name string, files, n int, ours, theirs string) job {
	return job{name: fmt.Sprintf("cli %s, %d files", name, files), n: n, onlyOurs: theirs == "", prepare: func(c *cluster, _ int) (round, error) {
		line := ours
		if c.isEtcd {
			line = theirs
		}
		return parallel(1, func(_, i int) error { return c.command(i, strings.Fields(line)...) }), needFiles(c, files)
	}}
}

// commands returns the jobs for a directory of so many files.
func commands(files, n int) []job {
	dir := filled(files)
	keys, all := "get --prefix --keys-only "+dir+"/", "get --prefix "+dir+"/"
	read := func(ours, theirs string) job { return commandJob(strings.Fields(ours)[0], files, n, ours, theirs) }
	return []job{
		read("ls "+dir, keys), read("find "+dir, keys), read("show "+dir, all), read("export -json "+dir, all+" -w json"),
		read("log "+dir, ""), read("status", "endpoint status --cluster"),
		{name: fmt.Sprintf("cli import, %d files", files), n: n, onlyOurs: true, prepare: func(c *cluster, _ int) (round, error) {
			values, source := map[string]string{}, filepath.Join(c.dir, "import.json")
			for i := range files {
				values[key("", i)[1:]] = valueAmong(files)
			}
			data, _ := json.Marshal(values)
			return parallel(1, func(_, i int) error { return c.command(i, "import", c.fresh(), source) }), os.WriteFile(source, data, 0o600)
		}},
	}
}

// releaseCommands returns the jobs that release configuration, and hand it to a program.
func releaseCommands() []job {
	const variables, files = 200, 2000
	dir := filled(variables)
	jobs := []job{
		commandJob("run", variables, 6, "run -env "+dir+" true", "get --prefix "+dir+"/"),
		commandJob("render -env", variables, 6, "render -once -env "+dir+" -", "get --prefix "+dir+"/"),
		commandJob("get -e", variables, 6, "get -e "+key(dir, 0), "get "+key(dir, 0)),
		{name: fmt.Sprintf("cli cp -from and diff -from, %d files", files), n: 1, onlyOurs: true, prepare: promote(files)},
	}
	for i := range jobs {
		jobs[i].isNew = true
	}
	return jobs
}

// promote copies files from another cluster, and compares both sides. Only the target counts.
func promote(files int) preparation {
	return func(c *cluster, _ int) (round, error) {
		source := &cluster{ctx: c.ctx, bins: c.bins, port: sourcePort}
		c.stops = append(c.stops, source.stop)
		err := c.once("source", func() error {
			if err := source.start(c.dir, false); err != nil {
				return err
			}
			return needFiles(source, files)
		})
		return parallel(1, func(_, i int) error {
			args := []string{"-from", source.addr(peerPorts, i), filled(files), c.fresh()}
			if err := c.command(i, append([]string{"cp"}, args...)...); err != nil {
				return err
			}
			return c.command(i, append([]string{"diff"}, args...)...)
		}), err
	}
}

// command runs doozer or etcdctl, and discards its output.
func (c *cluster) command(node int, args ...string) error {
	program, options := c.bins.Doozer, []string{"-a", c.addr(peerPorts, node)}
	if c.isEtcd {
		program, options = "etcdctl", []string{"--command-timeout", stepTimeout.String(), "--endpoints", c.addr(etcdPorts, node)}
	}
	var complaints bytes.Buffer
	cmd := exec.CommandContext(c.ctx, program, append(options, args...)...)
	cmd.Env, cmd.Stderr = e2e.Environ(), &complaints
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%v: %w: %.200q", args, err, &complaints)
	}
	return nil
}
