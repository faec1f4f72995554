package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/test/e2e"
)

// keys shows keys of etcd's clients.
func keys(s *scene) error {
	for _, f := range [][2]string{
		{":apisix:routes:1", `{"uri":"/shop/*","upstream_id":"7"}`},
		{":service:pg:config", `{"ttl":30,"loop_wait":10}`},
		{":service:pg:leader", "pg1"},
		{":service:pg:members:pg1", `{"role":"primary","state":"running"}`},
		{":service:pg:members:pg2", `{"role":"replica","state":"running"}`},
		{":service:pg:replication_password", "example"},
	} {
		if err := set(s.conn, "/etcd/kv/"+f[0], f[1]); err != nil {
			return err
		}
	}
	return errors.Join(s.page.Go("/etcd"), clicks(`[data-path$=":leader"]`, ".panel .body")(s))
}

// compare shows two environments side by side.
func compare(s *scene) error {
	for _, f := range [][2]string{
		{"staging/app.yml", "name: shop\nworkers: 8\ncache: true\n"}, {"prod/app.yml", "name: shop\nworkers: 4\n"},
		{"staging/db/password", "example"}, {"prod/db/password", "another"},
		{"staging/checkout", "v2"}, {"staging/port", "8080"}, {"prod/port", "8080"},
	} {
		if err := set(s.conn, "/config/"+f[0], f[1]); err != nil {
			return err
		}
	}
	return errors.Join(s.page.Go("/_/compare?from=/config/staging&to=/config/prod"), waits(".compare .diff")(s))
}

// locks runs programs that hold and wait for locks.
func locks(s *scene) error {
	for _, args := range [][]string{
		{"lock", "/lock/nightly"}, {"lock", "/lock/nightly"}, {"lock", "/lock/nightly"},
		{"elect", "/db/master", "10.0.0.5:5432"}, {"elect", "/db/master", "10.0.0.6:5432"},
		{"hold", "/service/api/1", "10.0.1.1:9090"}, {"hold", "/service/api/2", "10.0.1.2:9090"},
	} {
		job := exec.Command(s.bins.Doozer, append(append([]string{"-a", s.node.Addr}, args...), "sleep", "600")...)
		if err := job.Start(); err != nil {
			return err
		}
		s.clients = append(s.clients, job)
	}
	return s.page.WaitFor(`document.querySelectorAll(".waiters li").length === 3 && document.querySelectorAll(".locks tbody tr").length === 4`)
}

// failing shows the reports of three hosts that refuse a file.
func failing(s *scene) error {
	c, err := client.Dial(context.Background(), s.node.Addr)
	if err != nil {
		return err
	}
	defer c.Close()
	for _, host := range []string{"web1", "web2", "web3"} {
		r := ctl.Report{Command: "render", Step: "check", Path: "/app/web/config", Host: host, Status: 1, Since: time.Now()}
		if _, err := c.OpenSession(context.Background(), client.SessionConfig{Owner: r.String()}); err != nil {
			return err
		}
	}
	return waits(".failing li:nth-child(3)")(s)
}

// recovered shows a node that has started from a backup, and so has large revs.
func recovered(s *scene) (err error) {
	if s.dir, err = os.MkdirTemp("", "backup-"); err != nil {
		return err
	}
	backup := filepath.Join(s.dir, "backup")
	if out, err := exec.Command(s.bins.Doozer, "-a", s.node.Addr, "backup", backup).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	n, err := s.bins.Start(e2e.Options{Flags: []string{"-c", "prod", "-w", "127.0.0.1:0", "-recover", backup}})
	if err != nil {
		return err
	}
	s.more = append(s.more, n)
	if s.page, err = s.browser.Open(n.Web, laptop); err != nil {
		return err
	}
	return errors.Join(s.page.Go("/"), waits("#state.live")(s))
}

// team signs in as a user that shares the cluster with another one, and shows a page.
func team(path, selector string) func(*scene) error {
	return func(s *scene) (err error) {
		command := func(secret string, args ...string) *exec.Cmd {
			return exec.Command(s.bins.Doozer, append([]string{"-a", s.node.Addr + "&sk=" + secret}, args...)...)
		}
		run := func(secret string, args ...string) string {
			out, failed := command(secret, args...).Output()
			err = errors.Join(err, failed)
			return strings.TrimSpace(string(out))
		}
		billing, alice := run("w", "grant", "billing", "-write", "/billing", "-read", "/shared"), run("w", "grant", "alice", "-admin")
		run(alice, "put", "/shared/region", "eu-central")
		run(billing, "put", "/billing/database", "postgres://billing:hunter2@db1.example/billing")
		run(billing, "put", "/billing/gateway", `{"user":"shop","password":"hunter2","retries":3}`)
		run(alice, "put", "/billing/signingKey", "hunter2")
		for _, token := range []string{alice, alice, billing} {
			job := command(token, "lock", map[string]string{alice: "/shared/deploy", billing: "/billing/nightly"}[token], "sleep", "600")
			if failed := job.Start(); failed != nil {
				return failed
			}
			s.clients = append(s.clients, job)
		}
		run(alice, "wait", "-r", "1", "/shared/deploy.line/*")
		run(alice, "wait", "-r", "1", "/billing/nightly")
		err = errors.Join(err, s.page.Type("#secret", billing), s.page.Click(".signin button"), waits("#state.live")(s))
		return errors.Join(err, s.page.Go(path), waits("#state.live")(s), waits(selector)(s))
	}
}
