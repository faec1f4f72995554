package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// By default, HAProxy sends OPTIONS in HTTP/1.0 without a Host header.
func TestHAProxyHealthCheck(t *testing.T) {
	need.Programs(t, "haproxy")
	n := start(t, "-w", alone)
	web := strings.Trim(strings.TrimPrefix(n.Web, "http://"), "/")
	stats := freeAddr(t)
	config := "defaults\n mode http\n timeout connect 5s\n timeout client 5s\n timeout server 5s\n" +
		"frontend stats\n bind " + stats + "\n stats enable\n stats uri /\n"
	healthy := map[string]string{"": "204", "GET /readyz": "200", "OPTIONS /livez": "200", "HEAD /": "200"}
	for check := range healthy {
		config += fmt.Sprintf("backend %q\n option httpchk %s\n server node %s check inter 100ms\n", nameOf(check), check, web)
	}
	file := filepath.Join(t.TempDir(), "haproxy.cfg")
	assert.Equal(t, nil, os.WriteFile(file, []byte(config), 0o600))
	proxy := exec.Command("haproxy", "-f", file)
	proxy.Stderr = os.Stderr
	assert.Equal(t, nil, proxy.Start())
	defer proxy.Wait()
	defer proxy.Process.Signal(syscall.SIGTERM)
	for check, status := range healthy {
		eventually(t, "healthy by "+nameOf(check), func() bool {
			_, servers := fetch("http://" + stats + "/;csv")
			for line := range strings.Lines(servers) {
				if strings.HasPrefix(line, nameOf(check)+",node,") {
					return strings.Contains(line, ",L7OK,"+status+",")
				}
			}
			return false
		})
	}
}

func nameOf(check string) string {
	return "by-" + strings.NewReplacer(" ", "-", "/", "").Replace(check)
}
