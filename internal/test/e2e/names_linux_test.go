package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// As Debian has it: on each host its own name is 127.0.1.1, and only the others know it by the address that it is
// reached at.
func TestHostnamesThatResolveToLoopback(t *testing.T) {
	need.Namespaces(t, "--mount")
	const hosts = 3
	name := func(k int) string { return fmt.Sprintf("host%d.test", k) }
	address := func(k int) string { return fmt.Sprintf("127.77.0.%d", k+1) }
	_, port, _ := strings.Cut(freeAddr(t), ":")

	begin := func(k int, log *os.File, flags ...string) *process {
		for other := range hosts {
			flags = append(flags, "-a", name(other)+":"+port)
		}
		p := newProcess(t, log, append(flags, "-l", name(k)+":"+port)...)
		p.addr = address(k) + ":" + port
		table := "127.0.1.1 " + name(k) + "\n"
		for other := range hosts {
			if other != k {
				table += address(other) + " " + name(other) + "\n"
			}
		}
		file := filepath.Join(t.TempDir(), "hosts")
		assert.Equal(t, nil, os.WriteFile(file, []byte(table), 0o644))
		p.runBy("unshare", "-m", "sh", "-c", `mount --bind "$0" /etc/hosts; exec "$@"`, file)
		p.begin(t)
		return p
	}

	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	assert.Equal(t, nil, err)
	defer log.Close()
	p := begin(0, log)
	eventually(t, "the log names the flag", func() bool {
		said, err := os.ReadFile(log.Name())
		return err == nil && strings.Contains(string(said), "add -listen 0.0.0.0:"+port) && strings.Contains(string(said), "127.0.1.1")
	})
	p.end(t, syscall.SIGTERM)

	var all []*process
	for k := range hosts {
		all = append(all, begin(k, nil, "-listen", address(k)+":"+port))
	}
	for _, p := range all {
		p.await(t, "/readyz")
		p.serves(t)
	}
}
