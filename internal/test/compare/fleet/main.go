// Command fleet runs many clients of doozerd or etcd for the figures. Each has its own connections, a session of 10 s,
// a bound file and a watch. It prints 0 when all are connected, and then answers each line of its input with a number:
//
//	lost    how many sessions are lost
//	write   each tenth client writes once: how many have not succeeded in time
//	get     each client reads a file for 20 s, as fast as it can: how many succeed in a second
//	list    the same with a list of all bound files
//	set     the same with a write
//
// It must import nothing of this repository but the client, because make also builds it with that of an earlier commit.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/ha/doozerd/client"
)

const (
	writePatience = 90 * time.Second
	floodTime     = 20 * time.Second
	floodDepth    = 4 // calls of each client at once
)

// An instance is one client.
type instance struct {
	lost             <-chan struct{}
	write, get, list call
}

type call func(context.Context) error

func main() {
	count := flag.Int("n", 500, "number of clients")
	authority := flag.String("tlsca", "", "file with the certificate of the authority")
	isEtcd := flag.Bool("etcd", false, "use the client of etcd")
	flag.Parse()
	pem, err := os.ReadFile(*authority)
	if err != nil {
		log.Fatal(err)
	}
	trust := &tls.Config{RootCAs: x509.NewCertPool()}
	trust.RootCAs.AppendCertsFromPEM(pem)
	connect := connectDoozer
	if *isEtcd {
		connect = connectEtcd
	}
	all := make([]instance, *count)
	var connecting errgroup.Group
	connecting.SetLimit(8)
	for i := range all {
		connecting.Go(func() (err error) {
			all[i], err = connect(context.Background(), flag.Args(), trust, fmt.Sprint("/service/", i))
			return err
		})
	}
	if err := connecting.Wait(); err != nil {
		log.Fatal(err)
	}
	fmt.Println(0)
	commands := map[string]func([]instance) int{
		"lost":  countLost,
		"write": write,
		"get":   flood(func(in instance) call { return in.get }),
		"list":  flood(func(in instance) call { return in.list }),
		"set":   flood(func(in instance) call { return in.write }),
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		command := commands[lines.Text()]
		if command == nil {
			log.Fatalf("unknown command %q", lines.Text())
		}
		fmt.Println(command(all))
	}
}

func countLost(all []instance) (lost int) {
	for _, in := range all {
		select {
		case <-in.lost:
			lost++
		default:
		}
	}
	return lost
}

func write(all []instance) int {
	ctx, cancel := context.WithTimeout(context.Background(), writePatience)
	defer cancel()
	var failed atomic.Int32
	var writers sync.WaitGroup
	for ten := range slices.Chunk(all, 10) {
		writers.Go(func() {
			for ten[0].write(ctx) != nil {
				if ctx.Err() != nil {
					failed.Add(1)
					return
				}
				time.Sleep(time.Second)
			}
		})
	}
	writers.Wait()
	return int(failed.Load())
}

func flood(callOf func(instance) call) func([]instance) int {
	return func(all []instance) int {
		ctx, cancel := context.WithTimeout(context.Background(), floodTime)
		defer cancel()
		var succeeded atomic.Int64
		var callers sync.WaitGroup
		for _, in := range slices.Repeat(all, floodDepth) {
			callers.Go(func() {
				for ctx.Err() == nil {
					if callOf(in)(ctx) == nil {
						succeeded.Add(1)
					} else {
						time.Sleep(time.Second)
					}
				}
			})
		}
		callers.Wait()
		return int(float64(succeeded.Load()) / floodTime.Seconds())
	}
}

func connectDoozer(ctx context.Context, addrs []string, trust *tls.Config, path string) (instance, error) {
	cl, err := client.DialConfig(ctx, client.Config{Addrs: addrs, TLS: trust})
	if err != nil {
		return instance{}, err
	}
	s, err := cl.OpenSession(ctx, client.SessionConfig{})
	if err != nil {
		return instance{}, err
	}
	go func() {
		for range cl.Watch(ctx, "/config", client.Now) {
		}
	}()
	_, err = s.Set(ctx, path, client.Clobber, nil)
	return instance{
		lost: s.Context().Done(),
		write: func(ctx context.Context) error {
			_, err := cl.Set(ctx, "/probe", client.Clobber, nil)
			return err
		},
		get: func(ctx context.Context) error {
			_, _, err := cl.Get(ctx, path, client.Now)
			return err
		},
		list: func(ctx context.Context) error {
			for _, err := range cl.Walk(ctx, "/service/*", client.Now) {
				if err != nil {
					return err
				}
			}
			return nil
		},
	}, err
}

func connectEtcd(ctx context.Context, addrs []string, trust *tls.Config, path string) (instance, error) {
	first := rand.N(len(addrs))
	cl, err := etcd.New(etcd.Config{
		Endpoints: slices.Concat(addrs[first:], addrs[:first]), TLS: trust, Logger: zap.NewNop(),
		DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 6 * time.Second,
	})
	if err != nil {
		return instance{}, err
	}
	s, err := concurrency.NewSession(cl, concurrency.WithTTL(10))
	if err != nil {
		return instance{}, err
	}
	cl.Watch(ctx, "/config")
	_, err = cl.Put(ctx, path, "", etcd.WithLease(s.Lease()))
	return instance{
		lost: s.Done(),
		write: func(ctx context.Context) error {
			_, err := cl.Put(ctx, "/probe", "")
			return err
		},
		get: func(ctx context.Context) error {
			_, err := cl.Get(ctx, path)
			return err
		},
		list: func(ctx context.Context) error {
			_, err := cl.Get(ctx, "/service/", etcd.WithPrefix())
			return err
		},
	}, err
}
