package sim

import "time"

// founderPatience is how long the voters of a new cluster wait to learn each other's release, for each voter.
const founderPatience = 10 * fill

// noteLink records when two processes have first learned each other's release.
func (w *world) noteLink(a, b string) {
	if _, isKnown := w.firstLinks[[2]string{a, b}]; !isKnown {
		w.firstLinks[[2]string{a, b}], w.firstLinks[[2]string{b, a}] = w.now, w.now
	}
}

// missedAFounder reports whether a voter of an empty cluster has not reached another one in time. The other one may
// have an earlier release, so the cluster begins at level 1, as doc/releases.md says.
func (w *world) missedAFounder() bool {
	for _, n := range w.nodes {
		if n.founding == nil || n.founding.Source != "" {
			continue
		}
		deadline := n.memberSince + time.Duration(len(n.founding.Voters))*founderPatience
		for _, v := range n.founding.Voters {
			at, hasMet := w.firstLinks[[2]string{n.id, v.ID}]
			if v.ID != n.id && (!hasMet || at >= deadline) {
				return true
			}
		}
	}
	return false
}
