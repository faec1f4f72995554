package survey

import (
	"slices"

	etcd "go.etcd.io/etcd/client/v3"
)

// workers is how many clients work at once, unless a job names their number.
const workers = 16

func groups() []group {
	return []group{
		{jobs: []job{
			{name: "grpc put 10 B, 1 client", n: 300, prepare: put(1, 10)},
			{name: "grpc put 10 B", n: 2000, prepare: put(workers, 10)},
			{name: "grpc put 10 kB", n: 600, prepare: put(workers, 10_000)},
			{name: "grpc put 500 kB", n: 30, prepare: put(4, 500_000)},
			{name: "grpc txn with 3 compares", n: 1500, prepare: compareAndPut},
			{name: "grpc get 10 B", n: 3000, prepare: get(10)},
			{name: "grpc get 10 kB", n: 2000, prepare: get(10_000)},
			{name: "grpc get 500 kB", n: 200, prepare: get(500_000)},
			{name: "grpc range of 10", n: 2000, prepare: scan(10)},
			{name: "grpc range of 10,000", n: 20, prepare: scan(10_000)},
			{name: "grpc range of 10,000, limit 10", n: 400, prepare: scan(10_000, etcd.WithLimit(10))},
			{name: "grpc range of 10,000, count only", n: 400, prepare: scan(10_000, etcd.WithCountOnly())},
			{name: "grpc range of 10,000, keys only", n: 20, prepare: scan(10_000, etcd.WithKeysOnly())},
			{name: "grpc range of 10,000, sorted by mod", n: 20, prepare: scan(10_000, etcd.WithSort(etcd.SortByModRevision, etcd.SortDescend))},
			{name: "grpc range of 10,000, last created", n: 20, prepare: scan(10_000, etcd.WithLastCreate()...)},
			{name: "grpc delete a prefix of 10", n: 300, prepare: deletePrefix(10)},
			{name: "grpc delete a prefix of 10,000", n: 1, prepare: deletePrefix(10_000)},
			{name: "grpc Mutex, 1 client", n: 150, prepare: mutex(1)},
			{name: "grpc Mutex, 16 rivals", n: 150, prepare: mutex(workers)},
			{name: "grpc put, 1,000 watchers", n: 2000, prepare: watchers(false)},
			{name: "grpc put that 1,000 watchers see", n: 20, prepare: broadcast},
			{name: "grpc list of 100,000, in pages of 500", n: 1, prepare: listInPages(100_000, 500)},
			{name: "grpc create a watcher", n: 1000, prepare: watchers(true)},
		}},
		{jobs: []job{
			{name: "grpc lease keep-alive, of 5,000", n: 3000, prepare: keepAlive},
			{name: "grpc lease grant, of 5,000", n: 1500, prepare: grant},
			{name: "grpc lease revoke, of 5,000", n: 1000, prepare: revoke},
			{name: "json put", n: 1000, prepare: gateway("put", 0)},
			{name: "json range of 10", n: 1000, prepare: gateway("range", 10)},
			{name: "json range of 10,000", n: 4, prepare: gateway("range", 10_000)},
			{name: "http PUT", n: 1000, prepare: either(httpPut, gateway("put", 0))},
			{name: "http GET", n: 1500, prepare: either(httpGet(1, "/_/files"+key(filled(1), 0)), gateway("range", 1))},
			{name: "http export of 100", n: 200, prepare: either(httpGet(100, "/_/files"+filled(100)+"?export"), gateway("range", 100))},
			{name: "http export of 10,000", n: 4, prepare: either(httpGet(10_000, "/_/files"+filled(10_000)+"?export"), gateway("range", 10_000))},
			{name: "http /events, a write to 16 streams", n: 500, prepare: events},
			{name: "http /metrics", n: 60, prepare: metrics},
			{name: "go Set, 1 client", n: 400, prepare: either(set(1), put(1, 128))},
			{name: "go Set", n: 3000, prepare: either(set(workers), put(workers, 128))},
			{name: "go Txn with 3 checks", n: 1500, prepare: either(checkAndSet, compareAndPut)},
			{name: "go Getdir of 10", n: 500, prepare: either(list(10, false), scan(10, etcd.WithKeysOnly()))},
			{name: "go Getdir of 10,000", n: 6, prepare: either(list(10_000, false), scan(10_000, etcd.WithKeysOnly()))},
			{name: "go Walk of 10", n: 500, prepare: either(list(10, true), scan(10))},
			{name: "go Walk of 10,000", n: 6, prepare: either(list(10_000, true), scan(10_000))},
			{name: "go Walk of 12,000 of 2 kB", n: 3, prepare: either(list(largeFiles, true), scan(largeFiles))},
			{name: "go open and close a session", n: 400, prepare: session},
			{name: "go Lock, 1 client", n: 150, prepare: either(lock(1), mutex(1))},
			{name: "go Lock, 16 rivals", n: 150, prepare: either(lock(workers), mutex(workers))},
		}},
		{secure: true, jobs: []job{
			{name: "tls+user put 10 B", n: 2000, prepare: put(workers, 10)},
			{name: "tls+user get 10 B", n: 3000, prepare: get(10)},
			{name: "tls+user range of 10,000", n: 20, prepare: scan(10_000)},
		}},
		{jobs: slices.Concat(commands(100, 6), commands(largeFiles, 1), commands(100_000, 1))},
		{jobs: releaseCommands()},
		{jobs: []job{{name: "grpc fill, a key", n: 166_650, prepare: filling}}}, // three rounds make 500,000
	}
}

// either does the work by a native interface, and at etcd by its nearest equivalent.
func either(ours, theirs preparation) preparation {
	return func(c *cluster, n int) (round, error) {
		if c.isEtcd {
			return theirs(c, n)
		}
		return ours(c, n)
	}
}
