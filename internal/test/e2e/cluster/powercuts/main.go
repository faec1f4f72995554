// Command powercuts ends all processes of a cluster at once, again and again, and lets the hosts come back with their journals.
//
//	go run ./internal/test/e2e/cluster/powercuts                 100 rounds with three hosts, 100 with five
//	go run ./internal/test/e2e/cluster/powercuts -rounds 10      fewer
//	go run ./internal/test/e2e/cluster/powercuts -durable        the same for durable clusters: see durable.go
//	go run ./internal/test/e2e/cluster/powercuts -separate       let doozer journal keep the journals, and not doozerd
//
// Each host has a disk of its own, which loses what it has not stored. Disks fail, are full, or stop for a moment. After each power cut,
// each journal must have what the servers have called stored. This needs root, and Linux.
//
// Hosts come back in any order. Some have lost their disk, some have an old journal, the end of some journals is missing, and
// now and then one has the journal of another cluster. After each round powercuts checks that there is one cluster, that it has
// exactly what the newest journal has, and that no rev goes back. If a check fails, it exits with status 1.
package main

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

func main() {
	rounds := flag.Int("rounds", 100, "how many power cuts of each cluster")
	hosts := flag.Int("hosts", 0, "how many hosts; 0: one cluster of three and one of five")
	waits := flag.Bool("durable", false, "test durable clusters: nothing that a client has seen may be missing, and locks and watches continue")
	separate := flag.Bool("separate", false, "let doozer journal keep the journals, as a process of its own on each host")
	seed := flag.Uint64("seed", uint64(time.Now().UnixNano()), "of the random choices")
	flag.Parse()
	cluster.Main("powercuts", func(bins e2e.Binaries) error {
		fmt.Println("seed", *seed)
		separateJournals = *separate
		run := run
		if *waits {
			run = runDurable
		}
		if *hosts > 0 {
			return run(bins, *hosts, *rounds, *seed)
		}
		if err := run(bins, 3, *rounds, *seed); err != nil {
			return err
		}
		return run(bins, 5, *rounds, *seed)
	})
}

// separateJournals is the value of -separate.
var separateJournals bool

// run cuts the power of one cluster in several rounds.
func run(bins e2e.Binaries, hosts, rounds int, seed uint64) error {
	return repeat(bins, hosts, rounds, seed, func(b *site) (round func() error, results func() string) {
		return b.round, func() string {
			return fmt.Sprintf("%d writes, %d journals had all that was called stored", b.writes.Load(), b.checked)
		}
	})
}

// reportEvery is after how many rounds the program says how far it is.
const reportEvery = 10

// repeat runs the rounds that prepare returns for the hosts of a new cluster, and prints the results.
func repeat(bins e2e.Binaries, hosts, rounds int, seed uint64, prepare func(*site) (round func() error, results func() string)) error {
	c, err := cluster.New(bins, cluster.Options{Hosts: hosts})
	if err != nil {
		return err
	}
	defer c.Close()
	b, err := newSite(c, rand.New(rand.NewPCG(seed, uint64(hosts))))
	if err != nil {
		return err
	}
	defer b.close()
	b.separate = separateJournals
	if err := b.syncDisks(); err != nil {
		return err
	}
	round, results := prepare(b)
	for k := range rounds {
		if err := round(); err != nil {
			return fmt.Errorf("%d hosts, round %d: %w\n%s", hosts, k+1, err, b.logs())
		}
		if (k+1)%reportEvery == 0 {
			fmt.Fprintf(os.Stderr, "%d hosts: %d of %d rounds\n", hosts, k+1, rounds)
		}
	}
	fmt.Printf("%d hosts: %d power cuts, %v; %s; back after %v on average, %v at most\n", hosts, rounds, b.counts, results(),
		(b.downtime / time.Duration(rounds)).Round(time.Millisecond), b.longest.Round(time.Millisecond))
	return nil
}
