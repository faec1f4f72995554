package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// Headers matter only with authentication, or without a quorum. So this comparison has clusters of its own.

const (
	password = "differential"
	someKey  = `{"key":"YQ=="}`
)

// compareHeaders returns the differences in what the headers of requests with JSON do.
func compareHeaders(ctx context.Context, bins e2e.Binaries, counts tally) error {
	ctx, cancel := context.WithTimeout(ctx, e2e.Patience)
	defer cancel()
	reference, err := cluster.StartEtcd(bins, 2)
	if err != nil {
		return err
	}
	defer reference.Close()
	subject, err := cluster.New(bins, cluster.Options{Hosts: 2, MustRun: true, Flags: "-w false"})
	if err != nil {
		return err
	}
	defer subject.Close()
	_, err = subject.Sh(cluster.EtcdFunctions + "export DOOZER_RWSECRET=" + password + "; serve 1 2")
	if err != nil {
		return err
	}

	etcd, doozerd := &jsonClient{ctx: ctx, cluster: reference}, &jsonClient{ctx: ctx, cluster: subject}
	etcd.post("auth/user/add", `{"name":"root","password":"`+password+`"}`)
	etcd.post("auth/user/grant", `{"user":"root","role":"root"}`)
	etcd.post("auth/enable", `{}`)
	want, got := etcd.tryHeaders(), doozerd.tryHeaders()
	differences := []error{etcd.err, doozerd.err}
	for k := range want {
		counts["JSON with "+want[k]]++
		if want[k] != got[k] {
			differences = append(differences, fmt.Errorf("a header:\n  etcd:    %s\n  doozerd: %s", want[k], got[k]))
		}
	}
	return errors.Join(differences...)
}

// A jsonClient sends requests to the first host of a cluster, until one gets no answer.
type jsonClient struct {
	ctx     context.Context
	cluster *cluster.Cluster
	err     error
}

type jsonAnswer struct {
	status                 int
	Message, Token, Leader string
}

// tryHeaders returns the outcomes of puts with each header. It leaves the cluster without a quorum.
func (c *jsonClient) tryHeaders() (outcomes []string) {
	const hasLeader = "Grpc-Metadata-hasleader: true"
	put := func(what string, headers ...string) {
		answer := c.post("kv/put", someKey, headers...)
		outcomes = append(outcomes, fmt.Sprintf("%s: %d %s", what, answer.status, answer.Message))
	}
	token := c.post("auth/authenticate", `{"name":"root","password":"`+password+`"}`).Token
	for _, name := range []string{"Authorization", "Grpc-Metadata-Token", "Grpc-Metadata-Authorization", "Token"} {
		put(name, name+": "+token)
		put("a wrong "+name, name+": wrong")
	}
	login := "Authorization: " + token
	put("Grpc-Timeout", login, "Grpc-Timeout: 5M")
	put("unknown metadata", login, "Grpc-Metadata-Unknown: 1")
	put("hasleader", login, hasLeader)

	_, err := c.cluster.Sh("kill -STOP $(pid 2)")
	c.err = errors.Join(c.err, err)
	for poll := time.Tick(100 * time.Millisecond); c.post("maintenance/status", "{}", login).Leader != ""; {
		<-poll
	}
	put("hasleader, without a quorum", login, hasLeader)
	return outcomes
}

func (c *jsonClient) post(call, body string, headers ...string) (answer jsonAnswer) {
	if c.err == nil {
		answer, c.err = c.send(call, body, headers)
	}
	return answer
}

func (c *jsonClient) send(call, body string, headers []string) (answer jsonAnswer, err error) {
	request, err := http.NewRequestWithContext(c.ctx, "POST", "http://"+c.cluster.EtcdAddrs(1)[0]+"/v3/"+call, strings.NewReader(body))
	if err != nil {
		return answer, err
	}
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		request.Header.Set(name, value)
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request) // never by a proxy
	if err != nil {
		return answer, fmt.Errorf("%s: %w", call, err)
	}
	defer response.Body.Close()
	answer.status = response.StatusCode
	err = json.NewDecoder(response.Body).Decode(&answer)
	return answer, err
}
