package e2e

import (
	"net"
	"net/http"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// More idle connections than the node may have files do not keep monitors and other
// members out, at whichever port they are.
func TestFewFiles(t *testing.T) {
	need.Long(t)
	for port, addrOf := range map[string]func(*process) string{
		"client port": func(p *process) string { return p.addr },
		"WebView":     func(p *process) string { return p.web[len("http://"):] },
	} {
		t.Run(port, func(t *testing.T) {
			p := newProcess(t, nil)
			p.runBy("/bin/sh", "-c", `ulimit -n 64; exec "$@"`, "sh")
			p.begin(t)
			p.await(t, "/readyz")
			for range 120 {
				idle, err := net.Dial("tcp", addrOf(p))
				assert.Equal(t, nil, err)
				defer idle.Close()
			}
			for _, probe := range []string{"/livez", "/readyz"} {
				status, why := fetch(p.web + probe)
				assert.Equal(t, http.StatusOK, status, why)
			}
			start(t, "-a", p.addr, "-l", alone)
			p.end(t, syscall.SIGTERM)
		})
	}
}
