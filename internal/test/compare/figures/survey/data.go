package survey

import (
	"fmt"
	"strings"

	etcd "go.etcd.io/etcd/client/v3"

	"github.com/ha/doozerd/client"
)

// This file fills the stores for the jobs that read.

const (
	batch      = 50     // the writes of a transaction that fills a store
	largeFiles = 12_000 // the size of the one directory that has large values
)

// valueAmong returns the value of each of n files or keys.
func valueAmong(n int) string {
	if n == largeFiles {
		return value(2000)
	}
	return value(100)
}

func key(dir string, i int) string { return fmt.Sprintf("%s/k%07d", dir, i) }
func filled(n int) string          { return fmt.Sprint("/filled/n", n) }
func value(size int) string        { return strings.Repeat("0123456789", size/10+1)[:size] }

// fill writes n names in transactions. It visits them in a scattered order.
func fill(n int, write func(worker int, indexes []int) error) error {
	return parallel(4, func(w, b int) error {
		var indexes []int
		for i := b * batch; i < min(n, (b+1)*batch); i++ {
			indexes = append(indexes, i*7919%n)
		}
		return write(w, indexes)
	})((n + batch - 1) / batch)
}

func fillKeys(c *cluster, dir string, n int) error {
	v := valueAmong(n)
	return fill(n, func(w int, indexes []int) error {
		var ops []etcd.Op
		for _, i := range indexes {
			ops = append(ops, etcd.OpPut(key(dir, i), v))
		}
		return errOf(c.kv(w).Txn(c.ctx).Then(ops...).Commit())
	})
}

func needKeys(c *cluster, n int) error {
	return c.once(fmt.Sprint("keys", n), func() error { return fillKeys(c, filled(n), n) })
}

func needFiles(c *cluster, n int) error {
	if c.isEtcd {
		return needKeys(c, n)
	}
	v := []byte(valueAmong(n))
	return c.once(fmt.Sprint("files", n), func() error {
		return fill(n, func(w int, indexes []int) error {
			t := c.native(w).Txn()
			for _, i := range indexes {
				t.Set(key(filled(n), i), client.Clobber, v)
			}
			return errOf(t.Commit(c.ctx))
		})
	})
}
