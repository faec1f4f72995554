package cluster

import (
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// Patroni demoted its primary when the last node answered a renewal with an error, and then exited.
func TestStoppingNodeDoesNotAnswerARenewalWithAnError(t *testing.T) {
	t.Parallel()
	need.Programs(t, "curl")
	c, err := StartForEtcdClients(bins, Options{Hosts: 1, Flags: "-w false"}, true)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, err = c.Sh(`
		exec 3<>/dev/tcp/$net.1/2379
		printf 'POST /v3/lease/keepalive HTTP/1.1\r\nHost: %s\r\nExpect: 100-continue\r\nContent-Length: 8\r\n\r\n' $net.1 >&3
		read -r status <&3
		[[ $status =~ 100 ]]
		kill -TERM $(pid 1)
		isClosed() { ! curl -s --noproxy '*' $net.1:2379/version; }
		eventually isClosed
		(printf '{"ID":7}' >&3) || true
		answer=$(cat <&3 || true)
		echo "$answer"
		[[ ! $answer =~ HTTP ]]`)
	if err != nil {
		t.Fatal(err, c.Logs())
	}
}

func TestLogsShowHowANodeHasEnded(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Options{Hosts: 1})
	_, err := c.Sh("start 1; kill -9 $(pid 1); ended 1")
	assert.Equal(t, nil, err)
	logs := c.Logs()
	assert.T(t, strings.Contains(logs, "has ended with status 137") && strings.Contains(logs, "msg=serving"), logs)
}
