package main

import (
	"bytes"
	"context"
	"fmt"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// libraryClient is a client of a load that uses a client library.
type libraryClient struct {
	ctx    context.Context // of all operations
	cancel context.CancelFunc
	connection
	key   string
	value []byte
	do    func(*libraryClient) error
}

// connection is one connection of a client library.
type connection struct {
	set   func(ctx context.Context, key string, value []byte) error
	get   func(ctx context.Context, key string) error                              // what the server has
	last  func(ctx context.Context, key string) error                              // linearizable
	watch func(ctx context.Context, event func()) error                            // calls event for each change from now on, until ctx ends
	lock  func(ctx context.Context, name string) error                             // with a new session
	hold  func(ctx context.Context, name string) (lost <-chan struct{}, err error) // as doozer lock does
	close func()
}

type opener func(ctx context.Context, addr string) (connection, error)

// What a client repeats.
var (
	writes            = func(c *libraryClient) error { return c.set(c.ctx, c.key, c.value) }
	reads             = func(c *libraryClient) error { return c.get(c.ctx, c.key) }
	linearizableReads = func(c *libraryClient) error { return c.last(c.ctx, c.key) }
)

// dialLibrary returns the Dialer of clients that repeat do. Their values have this size.
func dialLibrary(open opener, size int, do func(*libraryClient) error) cluster.Dialer {
	return func(k int, addr string) (cluster.Client, error) {
		ctx, cancel := context.WithCancel(context.Background())
		conn, err := open(ctx, addr)
		if err != nil {
			cancel()
			return nil, err
		}
		c := &libraryClient{ctx: ctx, cancel: cancel, connection: conn, key: fmt.Sprint("f", k), value: bytes.Repeat([]byte("v"), size), do: do}
		if err := c.set(ctx, c.key, c.value); err != nil { // there must be something to read
			c.Close()
			return nil, err
		}
		return c, nil
	}
}

func (c *libraryClient) Do() error { return c.do(c) }

func (c *libraryClient) SetDeadline(t time.Time) error {
	time.AfterFunc(time.Until(t), c.cancel)
	return nil
}

func (c *libraryClient) Close() error {
	c.cancel()
	c.close()
	return nil
}

func openDoozer(ctx context.Context, addr string) (connection, error) {
	c, err := client.Dial(ctx, addr)
	if err != nil {
		return connection{}, err
	}
	return connection{
		set: func(ctx context.Context, key string, value []byte) error {
			_, err := c.Set(ctx, "/load/"+key, client.Clobber, value)
			return err
		},
		get: func(ctx context.Context, key string) error {
			_, _, err := c.Get(ctx, "/load/"+key, client.Now)
			return err
		},
		last: func(ctx context.Context, key string) error {
			_, _, err := c.GetLatest(ctx, "/load/"+key)
			return err
		},
		lock: func(ctx context.Context, name string) error {
			s, err := c.OpenSession(ctx, client.SessionConfig{})
			if err == nil {
				_, err = s.Lock(ctx, name)
			}
			return err
		},
		hold: func(ctx context.Context, name string) (<-chan struct{}, error) {
			s, err := c.OpenSession(ctx, client.SessionConfig{TTL: ttl, Grace: ttl / 5})
			if err != nil {
				return nil, err
			}
			l, err := s.Lock(ctx, name)
			if err != nil {
				return nil, err
			}
			return l.Context().Done(), nil
		},
		watch: func(ctx context.Context, event func()) error {
			for _, err := range c.Watch(ctx, "/load/**", client.Now) {
				if err != nil {
					return err
				}
				event()
			}
			return nil
		},
		close: func() { c.Close() },
	}, nil
}

func openEtcd(_ context.Context, addr string) (connection, error) {
	c, err := etcd.New(etcd.Config{Endpoints: []string{addr}, Logger: zap.NewNop()})
	if err != nil {
		return connection{}, err
	}
	return connection{
		set: func(ctx context.Context, key string, value []byte) error {
			_, err := c.Put(ctx, key, string(value))
			return err
		},
		get: func(ctx context.Context, key string) error {
			_, err := c.Get(ctx, key, etcd.WithSerializable())
			return err
		},
		last: func(ctx context.Context, key string) error {
			_, err := c.Get(ctx, key)
			return err
		},
		lock: func(ctx context.Context, name string) error {
			s, err := concurrency.NewSession(c, concurrency.WithContext(ctx), concurrency.WithTTL(10))
			if err != nil {
				return err
			}
			return concurrency.NewMutex(s, name).Lock(ctx)
		},
		hold: func(ctx context.Context, name string) (<-chan struct{}, error) {
			s, err := concurrency.NewSession(c, concurrency.WithContext(ctx), concurrency.WithTTL(int(ttl.Seconds())))
			if err != nil {
				return nil, err
			}
			return s.Done(), concurrency.NewMutex(s, name).Lock(ctx)
		},
		watch: func(ctx context.Context, event func()) error {
			for changes := range c.Watch(ctx, "f", etcd.WithPrefix()) {
				if err := changes.Err(); err != nil {
					return err
				}
				for range changes.Events {
					event()
				}
			}
			return nil
		},
		close: func() { c.Close() },
	}, nil
}
