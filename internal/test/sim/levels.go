package sim

import "math/rand/v2"

// Users found their clusters at level 3, so most seeds do. The others are upgrades: they have processes of earlier
// releases, or clients whose first transaction raises the level.

const (
	levelsTopic  = 114 // of the random source
	upgradeRatio = 4   // runs with transactions or keys to one that begins at level 1
)

// planLevel leaves the drill "epochs" as it is, which has upgrades of its own. A durable cluster without epochs is one
// that was not upgraded yet.
func (p *plan) planLevel(r *rand.Rand) {
	if p.drill == "epochs" {
		return
	}
	isRaised := (p.transactors > 0 || p.etcdKeys) && r.IntN(upgradeRatio) == 0
	p.level3 = !isRaised && !p.releases && !p.mixesLimits && !p.durable
}
