package survey

import (
	"cmp"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// This file has the jobs that use etcd's Go client.

func put(clients, size int) preparation {
	return func(c *cluster, _ int) (round, error) {
		v := value(size)
		return parallel(clients, func(w, i int) error { return errOf(c.kv(w).Put(c.ctx, key("/put", i%1000), v)) }), nil
	}
}

func get(size int) preparation {
	return func(c *cluster, _ int) (round, error) {
		k := c.fresh()
		return parallel(workers, func(w, _ int) error { return errOf(c.kv(w).Get(c.ctx, k)) }), errOf(c.kv(0).Put(c.ctx, k, value(size)))
	}
}

func compareAndPut(c *cluster, _ int) (round, error) {
	dir := c.fresh()
	return parallel(workers, func(w, i int) error {
		missing := func(j int) etcd.Cmp { return etcd.Compare(etcd.ModRevision(key(dir, 3*i+j)), "=", 0) }
		return errOf(c.kv(w).Txn(c.ctx).If(missing(0), missing(1), missing(2)).
			Then(etcd.OpPut(key(dir, 3*i), value(100)), etcd.OpPut(key(dir, 3*i+1), value(100))).Commit())
	}), nil
}

func scan(keys int, options ...etcd.OpOption) preparation {
	options = append(options, etcd.WithPrefix())
	return func(c *cluster, _ int) (round, error) {
		return parallel(3, func(w, _ int) error {
			r, err := c.kv(w).Get(c.ctx, filled(keys)+"/", options...)
			if err != nil {
				return err
			}
			return expect("count", int(r.Count), keys)
		}), needKeys(c, keys)
	}
}

func deletePrefix(keys int) preparation {
	return func(c *cluster, n int) (round, error) {
		dir := c.fresh()
		return parallel(4, func(w, i int) error {
			r, err := c.kv(w).Delete(c.ctx, key(dir, i*keys), etcd.WithRange(key(dir, (i+1)*keys)))
			if err != nil {
				return err
			}
			return expect("deleted", int(r.Deleted), keys)
		}), fillKeys(c, dir, n*keys)
	}
}

func mutex(rivals int) preparation {
	return func(c *cluster, _ int) (round, error) {
		name, mutexes := c.fresh(), make([]*concurrency.Mutex, rivals)
		for w := range mutexes {
			s, err := concurrency.NewSession(c.kv(w), concurrency.WithContext(c.ctx))
			if err != nil {
				return nil, err
			}
			mutexes[w] = concurrency.NewMutex(s, name)
		}
		return parallel(rivals, func(w, _ int) error {
			if err := mutexes[w].Lock(c.ctx); err != nil {
				return err
			}
			return mutexes[w].Unlock(c.ctx)
		}), nil
	}
}

// watchers measures the creation of watchers on distinct keys, or else puts that each wake one of 1,000.
func watchers(creation bool) preparation {
	return func(c *cluster, n int) (round, error) {
		dir, chans := c.fresh(), make([]etcd.WatchChan, max(n, 1000))
		create := parallel(workers, func(_, i int) error {
			chans[i] = c.kv(i).Watch(c.ctx, key(dir, i), etcd.WithCreatedNotify())
			r := <-chans[i]
			return cmp.Or(r.Err(), c.ctx.Err())
		})
		if creation {
			return create, nil
		}
		return parallel(workers, func(w, i int) error {
			if err := errOf(c.kv(w).Put(c.ctx, key(dir, i%1000), "v")); err != nil {
				return err
			}
			r := <-chans[i%1000]
			return expect("events", len(r.Events), 1)
		}), create(1000)
	}
}

func grantLeases(c *cluster, n int) ([]etcd.LeaseID, error) {
	ids := make([]etcd.LeaseID, n)
	return ids, parallel(64, func(w, i int) error {
		r, err := c.kv(w).Grant(c.ctx, 3600)
		if err == nil {
			ids[i] = r.ID
		}
		return err
	})(n)
}

func needLeases(c *cluster) error {
	return c.once("leases", func() (err error) {
		c.leases, err = grantLeases(c, 5000)
		return err
	})
}

func keepAlive(c *cluster, _ int) (round, error) {
	return parallel(workers, func(w, i int) error { return errOf(c.kv(w).KeepAliveOnce(c.ctx, c.leases[i%len(c.leases)])) }), needLeases(c)
}

func grant(c *cluster, _ int) (round, error) {
	return parallel(workers, func(w, _ int) error { return errOf(c.kv(w).Grant(c.ctx, 3600)) }), needLeases(c)
}

func revoke(c *cluster, n int) (round, error) {
	ids, err := grantLeases(c, n)
	return parallel(workers, func(w, i int) error { return errOf(c.kv(w).Revoke(c.ctx, ids[i])) }), cmp.Or(err, needLeases(c))
}

// broadcast measures puts that each wake 1,000 watchers.
func broadcast(c *cluster, _ int) (round, error) {
	k, chans := c.fresh(), make([]etcd.WatchChan, 1000)
	create := parallel(workers, func(_, i int) error {
		chans[i] = c.kv(i).Watch(c.ctx, k, etcd.WithCreatedNotify())
		r := <-chans[i]
		return cmp.Or(r.Err(), c.ctx.Err())
	})
	return parallel(1, func(w, _ int) error {
		if err := errOf(c.kv(w).Put(c.ctx, k, "v")); err != nil {
			return err
		}
		events := 0
		for _, watch := range chans {
			events += len((<-watch).Events)
		}
		return expect("events", events, len(chans))
	}), create(len(chans))
}

// listInPages reads all pages at one revision, as Kubernetes does. In a cluster that is in use, that revision is not the newest.
func listInPages(keys int, pageSize int64) preparation {
	return func(c *cluster, _ int) (round, error) {
		return parallel(1, func(w, _ int) error {
			put, err := c.kv(w).Put(c.ctx, "/other", "")
			if err != nil {
				return err
			}
			options := []etcd.OpOption{etcd.WithRange(filled(keys) + "0"), etcd.WithLimit(pageSize), etcd.WithRev(put.Header.Revision - 1)}
			for from, got := filled(keys)+"/", 0; ; {
				r, err := c.kv(w).Get(c.ctx, from, options...)
				if err != nil {
					return err
				}
				if got += len(r.Kvs); !r.More {
					return expect("keys", got, keys)
				}
				from = string(r.Kvs[len(r.Kvs)-1].Key) + "\x00"
			}
		}), needKeys(c, keys)
	}
}

func filling(c *cluster, _ int) (round, error) {
	dir := c.fresh()
	return func(n int) error { return fillKeys(c, dir, n) }, nil
}
