package etcdclient

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

const createWatch = `{"create_request":{"key":"YQ=="}}`

// converse sends the first request of a stream, and leaves its body open.
func (r *rig) converse(path, first string) (requests io.Writer, answers *bufio.Scanner) {
	rest, w := io.Pipe()
	resp, err := http.Post("http://"+r.addr+path, "application/json", io.MultiReader(strings.NewReader(first), rest))
	r.must(err)
	r.Cleanup(func() {
		w.Close()
		resp.Body.Close()
	})
	assert.T(r.T, resp.Close, "the connection must not be used again")
	return w, bufio.NewScanner(resp.Body)
}

func TestJSONStreamsAnswerEachRequest(t *testing.T) {
	r := newRig(t)
	renewal := fmt.Sprintf(`{"ID":"%d"}`, r.lease())
	for path, request := range map[string]string{
		"/v3/watch": createWatch, "/v3beta/watch": createWatch, "/v3/lease/keepalive": renewal, "/v3beta/lease/keepalive": renewal,
	} {
		requests, answers := r.converse(path, request)
		for range 20 {
			assert.T(t, answers.Scan(), path, answers.Err())
			r.contains(answers.Text(), `"result"`)
			_, err := io.WriteString(requests, request)
			r.must(err)
		}
	}
}

func TestSingleJSONRenewalKeepsItsConnection(t *testing.T) {
	r := newRig(t)
	resp, err := http.Post("http://"+r.addr+"/v3/lease/keepalive", "application/json", strings.NewReader(fmt.Sprintf(`{"ID":"%d"}`, r.lease())))
	r.must(err)
	defer resp.Body.Close()
	assert.T(t, resp.StatusCode == http.StatusOK && !resp.Close, resp)
}

func TestJSONStreamEndsAtTheLimitOfItsBody(t *testing.T) {
	requests, answers := newRig(t).converse("/v3/watch", createWatch)
	assert.T(t, answers.Scan())
	go io.WriteString(requests, strings.Repeat(" ", 16<<20)+createWatch)
	for answers.Scan() {
		assert.T(t, strings.Contains(answers.Text(), `"error"`), answers.Text())
	}
}
