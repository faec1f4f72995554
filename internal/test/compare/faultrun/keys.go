package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/cluster/faults"
)

const (
	requestTimeout = 3 * time.Second
	writeInterval  = 100 * time.Millisecond
)

// connect returns a client of etcd that knows some hosts, and lasts until ctx ends.
func connect(ctx context.Context, s *faults.Site, hosts ...int) (c *clientv3.Client, err error) {
	config := clientv3.Config{Context: ctx, Logger: zap.NewNop(), TLS: s.Cluster.Trust(), DialTimeout: requestTimeout}
	config.DialKeepAliveTime, config.DialKeepAliveTimeout = 10*time.Second, requestTimeout // as Kubernetes and etcdctl do
	for _, n := range hosts {
		config.Endpoints = append(config.Endpoints, s.EtcdAddr(n))
	}
	if s.Secrets {
		config.Username, config.Password = "root", s.Cluster.Secret
	}
	err = s.Await("a client of etcd connects", func(context.Context) error {
		c, err = clientv3.New(config)
		return err
	})
	if err == nil {
		context.AfterFunc(ctx, func() { c.Close() })
	}
	return c, err
}

// keys is an application of etcd. It writes each key once, and keeps a copy of them by a watch, as a controller does.
type keys struct {
	s      *faults.Site
	c      *clientv3.Client
	prefix string

	mu           sync.Mutex
	acknowledged map[string]int64 // the revision of each key
	copied       map[string]int64 // the same, by the watch
	upTo         int64            // the revision of that copy
	compactions  int              // how often the watch may still be too late
	err          error
}

func newKeys() (faults.Workload, []faults.Fault) {
	k := new(keys)
	start := func(ctx context.Context, s *faults.Site) (faults.Checks, error) {
		k = &keys{s: s, prefix: s.NewName("/keys") + "/", acknowledged: map[string]int64{}, copied: map[string]int64{}}
		return k.start(ctx)
	}
	importKeys := func(*faults.Site, []int) error { return k.importKeys() }
	return start, []faults.Fault{{Name: "the keys of an etcd are imported", Inject: importKeys}}
}

func (k *keys) start(ctx context.Context) (checks faults.Checks, err error) {
	if k.c, err = connect(ctx, k.s, cluster.UpTo(k.s.Cluster.Hosts)...); err != nil {
		return checks, err
	}
	if err := k.list(); err != nil {
		return checks, err
	}
	k.s.Go(func() { k.watch(ctx) })
	k.s.Go(func() {
		for last := int64(0); faults.Pause(ctx, writeInterval); {
			revision, err := k.put(ctx)
			if err == nil && revision <= last {
				k.fail(fmt.Errorf("the revisions of a client of etcd went from %d to %d", last, revision))
			}
			last = max(last, revision)
		}
	})
	leases := k.s.Expiring(ctx, "lease", shortLease*time.Second, func() (time.Duration, error) { return k.expire(ctx) })
	return faults.Checks{During: k.check, Round: func() error { return errors.Join(k.check(), leases.Round()) }, End: leases.End, Lost: k.lost}, nil
}

func (k *keys) fail(err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.err = errors.Join(k.err, err)
}

func (k *keys) put(ctx context.Context) (revision int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	key := k.s.NewName(k.prefix)
	r, err := k.c.Put(ctx, key, "")
	if err != nil {
		return 0, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.acknowledged[key] = r.Header.Revision
	return r.Header.Revision, nil
}

// read returns the revision of each key, and that of the cluster.
func (k *keys) read() (all map[string]int64, revision int64, err error) {
	err = k.s.Await("the keys are read", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		r, err := k.c.Get(ctx, k.prefix, clientv3.WithPrefix())
		if err != nil {
			return err
		}
		all, revision = map[string]int64{}, r.Header.Revision
		for _, kv := range r.Kvs {
			all[string(kv.Key)] = kv.ModRevision
		}
		return nil
	})
	return all, revision, err
}

// list begins the copy again.
func (k *keys) list() error {
	all, revision, err := k.read()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.copied, k.upTo = all, revision
	return err
}

// watch keeps the copy. It asks its server to end the watch if that has no quorum, and then resumes.
func (k *keys) watch(ctx context.Context) {
	for faults.Pause(ctx, writeInterval) {
		stream, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
		var err error
		for r := range k.c.Watch(stream, k.prefix, clientv3.WithPrefix(), clientv3.WithRev(k.upTo+1)) {
			k.apply(r.Events)
			err = r.Err()
		}
		cancel()
		k.s.Note("the watch of etcd's client has ended after revision %d: %v", k.upTo, err)
		if errors.Is(err, rpctypes.ErrCompacted) {
			k.noteCompaction()
			if k.list() != nil {
				return
			}
		}
	}
}

func (k *keys) apply(events []*clientv3.Event) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, e := range events {
		if e.Kv.ModRevision <= k.upTo || e.Type != mvccpb.PUT {
			k.err = errors.Join(k.err, fmt.Errorf("a watch of etcd has got %v after revision %d", e, k.upTo))
		}
		k.copied[string(e.Kv.Key)], k.upTo = e.Kv.ModRevision, e.Kv.ModRevision
	}
}

func (k *keys) noteCompaction() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.compactions--
	if k.compactions < 0 {
		k.err = errors.Join(k.err, fmt.Errorf("a watch of etcd has got compacted after revision %d", k.upTo))
	}
}

// catchUp writes a key, and waits until the copy has it.
func (k *keys) catchUp() (revision int64, err error) {
	err = k.s.Await("a client of etcd writes", func(ctx context.Context) error {
		revision, err = k.put(ctx)
		return err
	})
	if err != nil {
		return 0, err
	}
	return revision, k.s.Await("a watch of etcd has the last key", func(context.Context) error {
		k.mu.Lock()
		defer k.mu.Unlock()
		if k.upTo < revision {
			return fmt.Errorf("it is at revision %d of %d", k.upTo, revision)
		}
		return nil
	})
}

// check compares the cluster, the copy and what was acknowledged.
func (k *keys) check() error {
	last, err := k.catchUp()
	if err != nil {
		return err
	}
	all, _, err := k.read()
	k.mu.Lock()
	defer k.mu.Unlock()
	if err := errors.Join(err, k.err); err != nil {
		return err
	}
	for _, key := range slices.Concat(slices.Collect(maps.Keys(all)), slices.Collect(maps.Keys(k.copied)), slices.Collect(maps.Keys(k.acknowledged))) {
		has, copied, acknowledged := all[key], k.copied[key], k.acknowledged[key]
		if max(has, copied, acknowledged) <= last && (has != copied || acknowledged != 0 && has != acknowledged) {
			return fmt.Errorf("the key %s has revision %d, the watch has seen %d, and %d was acknowledged", key, has, copied, acknowledged)
		}
	}
	return nil
}

// lost checks that the client goes on after a jump, and that its watch does not wait in silence.
func (k *keys) lost(o faults.Outcome) (err error) {
	if o == faults.Jumped {
		_, err = k.catchUp()
	}
	return err
}

// shortLease is the ttl of the leases that nobody renews, in seconds.
const shortLease = 3

// expire lets a lease with a key end by itself, and returns the time since before it began.
func (k *keys) expire(ctx context.Context) (time.Duration, error) {
	began, key := time.Now(), k.s.NewName("/leased/")
	request, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	lease, err := k.c.Grant(request, shortLease)
	if err != nil {
		return 0, err
	}
	r, err := k.c.Put(request, key, "", clientv3.WithLease(lease.ID))
	if err != nil {
		return 0, err
	}
	stream, stop := context.WithCancel(clientv3.WithRequireLeader(ctx))
	defer stop()
	deleted := <-k.c.Watch(stream, key, clientv3.WithRev(r.Header.Revision+1))
	if len(deleted.Events) == 0 {
		return 0, errors.Join(errors.New("the watch has ended"), deleted.Err())
	}
	return time.Since(began), nil
}

// importKeys imports a key of an etcd that is at a higher revision. A client that comes with an older revision of that etcd
// must get compacted, because this cluster lacks that history.
func (k *keys) importKeys() error {
	_, now, err := k.read()
	if err != nil {
		return err
	}
	const ahead = 1000
	key, file := k.s.NewName("/imported/"), filepath.Join(k.s.Dir, "etcd.json")
	kv := &mvccpb.KeyValue{Key: []byte(key), Value: []byte("value"), CreateRevision: 10, ModRevision: 10, Version: 1}
	header := &etcdserverpb.ResponseHeader{ClusterId: 1, MemberId: 1, Revision: now + ahead}
	text, err := json.Marshal(&etcdserverpb.RangeResponse{Header: header, Kvs: []*mvccpb.KeyValue{kv}, Count: 1})
	if err := errors.Join(err, os.WriteFile(file, text, 0o600)); err != nil {
		return err
	}
	k.mu.Lock()
	k.compactions++
	k.mu.Unlock()
	if _, err := k.s.Doozer("import", "-format", "etcd", "/etcd/kv", file); err != nil {
		return err
	}
	return k.s.Await("the imported key is read", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		r, err := k.c.Get(ctx, key)
		if err != nil {
			return err
		}
		if len(r.Kvs) != 1 || string(r.Kvs[0].Value) != "value" {
			return faults.Violation("the imported key %s is %v", key, r.Kvs)
		}
		r, err = k.c.Get(ctx, key, clientv3.WithRev(now+ahead/2))
		if err == nil {
			return faults.Violation("a read at a revision from before the import has %d keys, and not the error compacted", len(r.Kvs))
		}
		if errors.Is(err, rpctypes.ErrCompacted) {
			return nil
		}
		return err
	})
}
