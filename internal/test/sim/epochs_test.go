package sim

import "testing"

// epochSeeds returns the first seeds of the drill "epochs".
func epochSeeds(count int) (seeds []uint64) {
	for seed := uint64(firstSeed); len(seeds) < count; seed++ {
		if newWorld(seed, nil).plan.drill == "epochs" {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}

func BenchmarkEpochs(b *testing.B) {
	for _, seed := range epochSeeds(b.N) {
		if r := Run(seed, nil); r.Err != nil {
			b.Errorf("seed %d: %v", seed, r.Err)
		}
	}
}
