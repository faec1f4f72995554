package e2e

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// Every second call of accept in each thread fails, and both ports go on.
func TestAcceptFails(t *testing.T) {
	need.Programs(t, "strace")
	for _, errno := range []string{"ENOMEM", "ENOBUFS", "EPROTO", "ENETDOWN"} {
		t.Run(errno, func(t *testing.T) {
			dir := t.TempDir()
			log, err := os.Create(filepath.Join(dir, "log"))
			assert.Equal(t, nil, err)
			defer log.Close()
			p := newProcess(t, log)
			p.runBy("strace", "-D", "-f", "--seccomp-bpf", "-qq", "-o", filepath.Join(dir, "trace"),
				"-e", "trace=accept4", "-e", "inject=accept4:error="+errno+":when=1+2")
			p.begin(t)
			for _, addr := range []string{p.addr, p.web[len("http://"):]} {
				eventually(t, "accepting at "+addr+" fails", func() bool {
					if c, err := net.Dial("tcp", addr); err == nil {
						c.Close()
					}
					said, err := os.ReadFile(log.Name())
					return err == nil && strings.Contains(string(said), "accept tcp "+addr)
				})
			}
			p.await(t, "/readyz")
			p.serves(t)
			p.end(t, syscall.SIGTERM)
		})
	}
}
