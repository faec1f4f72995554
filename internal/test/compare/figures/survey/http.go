package survey

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/ha/doozerd/client"
)

// This file has the jobs that use the JSON of etcd's protocol, and the HTTP port.

func prefixJSON(dir string) map[string][]byte {
	return map[string][]byte{"key": []byte(dir + "/"), "range_end": []byte(dir + "0")}
}

func gateway(call string, keys int) preparation {
	return func(c *cluster, _ int) (round, error) {
		return parallel(workers, func(w, i int) error {
			request := prefixJSON(filled(keys))
			if call == "put" {
				request = map[string][]byte{"key": []byte(key("/put", i%1000)), "value": []byte(value(100))}
			}
			body, _ := json.Marshal(request)
			return errOf(c.fetch(web, "POST", c.url(etcdPorts, w)+"/v3/kv/"+call, body))
		}), needKeys(c, keys)
	}
}

func httpPut(c *cluster, _ int) (round, error) {
	return parallel(workers, func(w, i int) error {
		return errOf(c.fetch(web, "PUT", c.url(webPorts, w)+"/_/files"+key("/put", i%1000), []byte(value(100))))
	}), nil
}

func httpGet(files int, path string) preparation {
	return func(c *cluster, _ int) (round, error) {
		return parallel(workers, func(w, _ int) error { return errOf(c.fetch(web, "GET", c.url(webPorts, w)+path, nil)) }), needFiles(c, files)
	}
}

func metrics(c *cluster, _ int) (round, error) {
	kind := webPorts
	if c.isEtcd {
		kind = etcdPorts
	}
	return parallel(1, func(_, i int) error { return errOf(c.fetch(web, "GET", c.url(kind, i)+"/metrics", nil)) }), nil
}

// events follows a directory by /events, and at etcd by /v3/watch.
func events(c *cluster, _ int) (round, error) {
	dir, streams := c.fresh(), make([]*bufio.Reader, workers)
	create, _ := json.Marshal(map[string]any{"create_request": prefixJSON(dir)})
	for w := range streams {
		method, url, body := "GET", c.url(webPorts, w)+"/events?glob="+dir+"/*", []byte(nil)
		if c.isEtcd {
			method, url, body = "POST", c.url(etcdPorts, w)+"/v3/watch", create
		}
		answer, err := c.open(web, method, url, body) // the end of the step closes it
		if err != nil {
			return nil, err
		}
		streams[w] = bufio.NewReader(answer)
		if _, err := streams[w].ReadBytes('\n'); err != nil {
			return nil, err
		}
	}
	write := parallel(4, func(w, i int) error {
		if c.isEtcd {
			return errOf(c.kv(w).Put(c.ctx, key(dir, i), value(100)))
		}
		return errOf(c.native(w).Set(c.ctx, key(dir, i), client.Clobber, []byte(value(100))))
	})
	return func(n int) error {
		return parallel(workers+1, func(_, i int) error {
			if i == workers {
				return write(n)
			}
			for seen := 0; seen < n; {
				line, err := streams[i].ReadBytes('\n')
				if err != nil {
					return err
				}
				seen += bytes.Count(line, []byte(`"value"`))
			}
			return nil
		})(workers + 1)
	}, nil
}

var web = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64, DisableCompression: true}}

func (c *cluster) open(hc *http.Client, method, url string, body []byte) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(c.ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	resp, err := hc.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode >= 300 {
		defer resp.Body.Close()
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 200))
		return nil, fmt.Errorf("%s: %s: %q", url, resp.Status, text)
	}
	return resp.Body, nil
}

func (c *cluster) fetch(hc *http.Client, method, url string, body []byte) ([]byte, error) {
	answer, err := c.open(hc, method, url, body)
	if err != nil {
		return nil, err
	}
	defer answer.Close()
	return io.ReadAll(answer)
}
