package ctl

import "github.com/ha/doozerd/internal/jumps"

// BeforeSalvage returns the rev at which some data ended before it was salvaged, or 0 if the data is not the unused
// result of a salvage. a and rev are those of the data. A salvage skips [jumps.Salvage] epochs and makes exactly one
// change, whereas each other recovery that skips so far makes more.
func (a Ancestors) BeforeSalvage(rev int64) (original int64) {
	for _, ancestor := range a { // a journal can be salvaged repeatedly
		hasOneChange := rev%(1<<epochBits) == 1
		if !hasOneChange || rev>>epochBits-ancestor.Rev>>epochBits < jumps.Salvage {
			break
		}
		original, rev = ancestor.Rev, ancestor.Rev
	}
	return original
}
