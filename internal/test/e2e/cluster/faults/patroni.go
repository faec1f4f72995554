package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// patroniConfig has the default ttl and no failsafe mode. Patroni requires loop_wait + 2 × retry_timeout ≤ ttl.
const patroniConfig = `
scope: outages
name: pg%[1]d
restapi: {listen: "127.0.0.%[1]d:8008", connect_address: "127.0.0.%[1]d:8008"}
etcd3: {hosts: [%[2]s]}
bootstrap:
  dcs: {ttl: 30, retry_timeout: %[5]d, loop_wait: %[6]d, postgresql: {parameters: {shared_buffers: 16MB}}}
  pg_hba: [host all all 127.0.0.0/8 trust, host replication all 127.0.0.0/8 trust]
postgresql:
  listen: 127.0.0.%[1]d:5432
  connect_address: 127.0.0.%[1]d:5432
  data_dir: %[3]s/data
  pgpass: %[3]s/pgpass
  bin_dir: %[4]s
  basebackup: [{checkpoint: fast}]
  authentication: {superuser: {username: postgres}, replication: {username: replicator}}
  parameters: {unix_socket_directories: ""}
`

var roleChange = regexp.MustCompile(`(?i).*(demot|promot).*`)

// patroni starts a primary, a replica, and a client that inserts rows on one connection and exits if that fails. No database may
// change its role. At the end, the primary is stopped, and the replica must take over.
func patroni(retryTimeout int) Workload {
	return func(ctx context.Context, s *Site) (c Checks, err error) {
		primary, err := s.startDatabase(ctx, 1, retryTimeout, "the leader with the lock")
		if err != nil {
			return c, err
		}
		replica, err := s.startDatabase(ctx, 2, retryTimeout, "following a leader")
		if err != nil {
			return c, err
		}
		script := filepath.Join(s.Dir, "inserts.sql")
		if err := os.WriteFile(script, []byte("create table t (i int);\ninsert into t values (1) \\watch 0.2\n"), 0o644); err != nil {
			return c, err
		}
		inserts := s.startProgram(ctx, "psql", "-X", "-h", "127.0.0.1", "-U", "postgres", "-v", "ON_ERROR_STOP=1", "-f", script)
		c.Round = func() error {
			if line := roleChange.FindString(contentOf(primary.files+".err") + contentOf(replica.files+".err")); line != "" {
				return fmt.Errorf("a database has changed its role: %s\n%s", line, primary.log())
			}
			return inTurn(primary.checkRuns, replica.checkRuns, inserts.checkRuns)
		}
		c.End = func() error {
			if err := c.Round(); err != nil {
				return err
			}
			inserts.stop()
			fmt.Printf("%d inserts into PostgreSQL\n", strings.Count(inserts.output(), "INSERT 0 1"))
			primary.stop()
			return replica.awaitLog("promoted self to leader")
		}
		return c, inserts.awaitOutput("INSERT 0 1")
	}
}

// startDatabase starts Patroni as the user postgres, and waits until it logs a text.
func (s *Site) startDatabase(ctx context.Context, n, retryTimeout int, ready string) (*program, error) {
	versions, _ := filepath.Glob("/usr/lib/postgresql/*/bin") // the pattern is valid
	if _, err := exec.LookPath("patroni"); err != nil || len(versions) == 0 {
		return nil, errors.New("install the packages patroni, python3-etcd and postgresql")
	}
	dir := filepath.Join(s.Dir, fmt.Sprint("pg", n))
	config := fmt.Appendf(nil, patroniConfig, n, strings.Join(s.Cluster.EtcdAddrs(s.Size), ","), dir, versions[len(versions)-1], retryTimeout, 30-2*retryTimeout)
	err := errors.Join(os.Chmod(s.Dir, 0o755), os.WriteFile(dir+".yml", config, 0o644), run("install", "-d", "-o", "postgres", dir))
	if err != nil {
		return nil, fmt.Errorf("prepare a database, which needs root: %w", err)
	}
	p := s.startProgram(ctx, "setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", "--reset-env", "patroni", dir+".yml")
	return p, p.awaitLog(ready)
}
