package main

import (
	"math/rand/v2"
	"os"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

var bins e2e.Binaries

func TestMain(m *testing.M) { os.Exit(cluster.RunTests(m, 1, &bins)) }

// make comebacks runs more rounds.
func TestComebacks(t *testing.T) {
	for _, o := range []options{
		{hosts: 3, rounds: 2, only: "2 of 3 hosts killed"},
		{hosts: 3, rounds: 2, only: "3 of 3 hosts killed", journals: true},
		{hosts: 3, rounds: 2, only: "2 of 3 hosts killed", durable: true},
		{hosts: 2, rounds: 2},
		{hosts: 3, rounds: 3, only: "in turn"},
	} {
		rounds, err := run(bins, o, rand.New(rand.NewPCG(1, 1)), new(table))
		assert.Equal(t, nil, err)
		assert.Equal(t, o.rounds, rounds)
	}
}
