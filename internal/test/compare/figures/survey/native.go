package survey

import (
	"cmp"
	"iter"
	"time"

	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/ha/doozerd/client"
)

// This file has the jobs that use package client.

func set(clients int) preparation {
	return func(c *cluster, _ int) (round, error) {
		v := []byte(value(128))
		return parallel(clients, func(w, i int) error { return errOf(c.native(w).Set(c.ctx, key("/put", i%1000), client.Clobber, v)) }), nil
	}
}

func checkAndSet(c *cluster, _ int) (round, error) {
	dir, v := c.fresh(), []byte(value(100))
	return parallel(workers, func(w, i int) error {
		return errOf(c.native(w).Txn().Check(key(dir, 3*i+2), 0).Set(key(dir, 3*i), 0, v).Set(key(dir, 3*i+1), 0, v).Commit(c.ctx))
	}), nil
}

func count[T any](all iter.Seq2[T, error], want int) error {
	got := 0
	for _, err := range all {
		if got++; err != nil {
			return err
		}
	}
	return expect("files", got, want)
}

func list(files int, withValues bool) preparation {
	return func(c *cluster, _ int) (round, error) {
		err := needFiles(c, files)
		for _, native := range c.natives {
			err = cmp.Or(err, native.Nop(c.ctx)) // each node has the files now
		}
		return parallel(3, func(w, _ int) error {
			if withValues {
				return count(c.native(w).Walk(c.ctx, filled(files)+"/**", client.Now), files)
			}
			return count(c.native(w).Getdir(c.ctx, filled(files), client.Now), files)
		}), err
	}
}

func session(c *cluster, _ int) (round, error) {
	return parallel(workers, func(w, _ int) error {
		if c.isEtcd {
			s, err := concurrency.NewSession(c.kv(w), concurrency.WithContext(c.ctx))
			if err != nil {
				return err
			}
			return s.Close()
		}
		s, err := c.native(w).OpenSession(c.ctx, client.SessionConfig{})
		if err != nil {
			return err
		}
		return s.Close(c.ctx)
	}), nil
}

func lock(rivals int) preparation {
	return func(c *cluster, _ int) (round, error) {
		name, sessions := c.fresh(), make([]*client.Session, rivals)
		for w := range sessions {
			var err error
			if sessions[w], err = c.native(w).OpenSession(c.ctx, client.SessionConfig{TTL: time.Minute}); err != nil {
				return nil, err
			}
		}
		return parallel(rivals, func(w, _ int) error {
			l, err := sessions[w].Lock(c.ctx, name)
			if err != nil {
				return err
			}
			return l.Unlock(c.ctx)
		}), nil
	}
}
