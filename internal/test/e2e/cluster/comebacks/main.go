// Command comebacks kills, stops and ends the hosts of clusters, any number of them at once, and checks that each cluster comes
// back by itself.
//
//	go run ./internal/test/e2e/cluster/comebacks                 1,000 rounds
//	go run ./internal/test/e2e/cluster/comebacks -rounds 10      fewer
//	go run ./internal/test/e2e/cluster/comebacks -only killed    only faults whose description has this text
//
// A host that has ended is started again at once, by the same command. The next round begins when the cluster is healthy, and
// sometimes earlier. After each round comebacks checks that every host takes writes, that there is one cluster, that nothing is
// missing that a process or a journal had, and that no rev and no read goes back. A durable cluster must keep its identity, and
// all that any client has seen. If a check fails, it keeps the logs, goes on with a new cluster, and exits with status 1 in the end.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// roundsOfCluster is how many rounds one cluster goes through.
const roundsOfCluster = 20

func main() {
	rounds := flag.Int("rounds", 1000, "how many")
	hosts := flag.Int("hosts", 0, "how many hosts each cluster has; 0: 2, 3 and 5 in turns")
	seed := flag.Uint64("seed", uint64(time.Now().UnixNano()), "of the random choices")
	only := flag.String("only", "", "part of the description of a fault, as in the table")
	journals := flag.String("journals", "", "no, yes or durable: only such clusters")
	flag.Parse()
	cluster.Main("comebacks", func(bins e2e.Binaries) error {
		fmt.Println("seed", *seed)
		r, t := rand.New(rand.NewPCG(*seed, 1)), &table{}
		var errs []error
		for k, done := 0, 0; done < *rounds; k++ {
			o := options{hosts: []int{3, 5, 2}[k%3], rounds: min(roundsOfCluster, *rounds-done), only: *only}
			storage := storages[k/3%len(storages)]
			if *hosts > 0 {
				o.hosts, storage = *hosts, storages[k%len(storages)]
			}
			storage = cmp.Or(*journals, storage)
			o.journals, o.durable = storage == "yes", storage == "durable"
			n, err := run(bins, o, r, t)
			if done += n; err != nil {
				fmt.Println("FAILURE:", err)
				errs = append(errs, err)
			}
			fmt.Printf("%d of %d rounds, %d failures\n", done, *rounds, len(errs))
		}
		fmt.Print(t)
		return errors.Join(errs...)
	})
}
