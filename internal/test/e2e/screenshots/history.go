package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/ha/doozerd/internal/test/e2e"
)

// history shows the commands of a team, and opens the diff of one. With flags, it uses a node that has those.
func history(flags ...string) func(*scene) error {
	return historyAt("/billing?history", "", clicks(".commit + .commit .commit-title", ".commit .diff"), flags...)
}

// historyAt signs in with a secret, or as a member of the team, and then takes a last step.
func historyAt(page, secret string, step func(*scene) error, flags ...string) func(*scene) error {
	return func(s *scene) (err error) {
		if s.dir, err = os.MkdirTemp("", "journal-"); err != nil {
			return err
		}
		if len(flags) == 0 {
			flags = []string{"-journal", filepath.Join(s.dir, "journal"), "-durable"}
		}
		n, err := s.bins.Start(e2e.Options{Flags: append([]string{"-c", "prod", "-w", "127.0.0.1:0", "-web-edit"}, flags...), Env: secrets})
		if err != nil {
			return err
		}
		s.more = append(s.more, n)
		run := func(secret, input string, args ...string) string {
			command := exec.Command(s.bins.Doozer, append([]string{"-a", n.Addr + "&sk=" + secret}, args...)...)
			command.Stdin = strings.NewReader(input)
			out, failed := command.Output()
			err = errors.Join(err, failed)
			return strings.TrimSpace(string(out))
		}
		alice, deploy := run("w", "", "grant", "alice", "-write", "/billing"), run("w", "", "grant", "deploy", "-write", "/billing")
		var rates strings.Builder
		for i := range 300 {
			fmt.Fprintf(&rates, "plan%03d=%d.90\n", i, 9+i)
		}
		const gateway = "url: https://pay.example/v2\nuser: shop\npassword: %s\ntimeout: %s\nretries: 3\n"
		run(deploy, rates.String(), "import", "-format", "dotenv", "/billing/rates", "-")
		run(alice, fmt.Sprintf(gateway, "hunter2", "5s"), "set", "/billing/gateway", "-1")
		run(deploy, "", "txn", "put /billing/replicas 4", "put /billing/image billing:2.14", "del /billing/rates/plan007 -1")
		run(alice, "", "lock", "/billing/nightly", "true")
		run(alice, "", "del", "/billing/rates/plan113", "-1")
		run(deploy, fmt.Sprintf(gateway, "hunter3", "5ms"), "set", "/billing/gateway", "-1")
		run(alice, "", "put", "/billing/replicas", "12")
		if err != nil {
			return err
		}
		if s.page, err = s.browser.Open(n.Web, s.window); err != nil {
			return err
		}
		return errors.Join(s.page.Go(page), s.page.Type("#secret", cmp.Or(secret, alice)), clicks("form button", ".commit")(s),
			step(s), waits("#state.live")(s))
	}
}
