package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/peer"
)

func TestUndoReportsLeasedKeysThatStayDeleted(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	c.putKey("/subnets/1", "value", c.grantLease())
	rev := c.rev()
	said := c.mustRun("del -etcd /subnets/1 -1", fmt.Sprint("undo -etcd /subnets/ ", rev))
	assert.T(t, !strings.Contains(said, "is as it was"), said)
	assert.T(t, strings.Contains(said, "the etcd key /subnets/1\ndoozer: restore can bring back"), said)

	status, said := c.run("undo -etcd /subnets/")
	assert.Equal(t, exitError, status)
	assert.T(t, strings.Contains(said, "restore can bring back"), said)
}

func TestUndoDoesNotCallRestoredKeysLeftOut(t *testing.T) {
	const keys = 12 // more than a report names
	c := startCluster(t, peer.Config{}, false)
	lease := c.grantLease()
	putAll := func(value string, lease int64) {
		for i := range keys {
			c.putKey(fmt.Sprint("/app/", i), value, lease)
		}
	}
	putAll("good", 0)
	rev, good := c.rev(), c.state()
	putAll("bad", lease)
	putAll("worse", 0)
	c.putKey("/app/leased", "new", lease)
	said := c.mustRun(fmt.Sprint("undo -etcd /app/ ", rev))
	assert.T(t, strings.Contains(said, "sessions or leases: the etcd key /app/leased\n"), said)
	assert.Equal(t, "/etcd/kv/:app:leased=new", c.changesSince(good))
}

func TestUndoBySecondNameOfAKeyPlansTheOldValue(t *testing.T) {
	c := startCluster(t, peer.Config{KeepLevel: true}, false)
	c.mustRun("put /etcd/kv/k old")
	rev := c.rev()
	said := c.mustRun("txn 'del /etcd/kv/k -1' 'put /etcd/kv/k% new'", fmt.Sprint("undo -n -diff /etcd/kv/k% ", rev))
	assert.T(t, strings.HasSuffix(said, "set /etcd/kv/k%\n    -new\n    +old\n"), said)
}

func TestRestoreSkipsLockOfVitess(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	lease := c.grantLease()
	lock, record := fmt.Sprint("shop/locks/", lease), fmt.Sprint("shop/events/", lease)
	c.putKey(lock, "holder", lease)
	c.putKey(record, "data", lease)
	c.mustRun("backup DIR/backup", "del -etcd "+lock+" -1", "del -etcd "+record+" -1")
	before := c.state()
	c.mustRun("restore DIR/backup")
	assert.Equal(t, fmt.Sprintf("/etcd/kv/shop:events:%d=data", lease), c.changesSince(before))
}

func TestLogOmitsKeysThatJSONCannotHold(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	c.putKey("k\x80", "value", 0)
	c.putKey("kä", "value", 0)
	said := c.mustRun("log -json -etcd k")
	assert.Equal(t, 1, strings.Count(said, `"key":`), said)
	assert.T(t, strings.Contains(said, `"key":"kä"`) && strings.Contains(said, `"path":"/etcd/kv/k%80"`), said)
}

func TestStandbySaysHowToRecoverFromAPutOverItsKey(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	ctx, cancel := context.WithTimeout(t.Context(), outputPatience)
	defer cancel()
	master, err := c.dial().OpenSession(ctx, client.SessionConfig{TTL: time.Minute})
	assert.Equal(t, nil, err)
	_, err = master.Elect(ctx, "/etcd/kv/master", []byte("first"))
	assert.Equal(t, nil, err)

	said, stderr := io.Pipe()
	go func() {
		defer stderr.Close()
		run(ctx, c.env("elect -ttl 60s -etcd master second true", stderr))
	}()
	lines := bufio.NewScanner(said)
	assert.T(t, lines.Scan() && strings.HasPrefix(lines.Text(), "Waiting: "), lines.Text())
	c.putKey("master", "edited", 0)
	assert.T(t, lines.Scan())
	assert.T(t, strings.Contains(lines.Text(), "nobody can be elected while it exists. To delete the file: doozer del -a "+c.addr), lines.Text())
	cancel()
	_, _ = io.Copy(io.Discard, said) // until the standby has ended
}
