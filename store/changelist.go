package store

import (
	"iter"
	"slices"

	"github.com/ha/doozerd/internal/keyspace"
)

// blockSize is the number of changes in a block of a changeList.
const blockSize = 256

type loggedChange struct {
	keyspace.Change
	total int64 // bytes of all changes up to and including this one
}

// A changeList is used like a slice of changes. It keeps them in blocks, because a copy of a long history would stall the
// writer for up to half a second. Lists share blocks, so only one of them may be appended to: see detached.
type changeList struct {
	blocks []*[blockSize]loggedChange
	first  int // the place of the first change in the first block
	length int
}

func (l changeList) at(i int) *loggedChange {
	i += l.first
	return &l.blocks[i/blockSize][i%blockSize]
}

func (l changeList) last() *loggedChange { return l.at(l.length - 1) }

// slice returns the changes from lo up to, but without, hi.
func (l changeList) slice(lo, hi int) changeList {
	first := l.first + lo
	return changeList{l.blocks[first/blockSize:], first % blockSize, hi - lo}
}

func (l changeList) append(c loggedChange) changeList {
	if l.first+l.length == len(l.blocks)*blockSize {
		l.blocks = append(l.blocks, new([blockSize]loggedChange))
	}
	l.length++
	*l.last() = c
	return l
}

// detached returns an equal list that may be appended to, and that keeps no other changes in memory. It copies only the
// blocks at both ends.
func (l changeList) detached() changeList {
	if l.length == 0 {
		return changeList{}
	}
	end := l.first + l.length
	l.blocks = slices.Clone(l.blocks[:(end-1)/blockSize+1])
	for _, k := range slices.Compact([]int{0, len(l.blocks) - 1}) {
		lo, hi := max(l.first-k*blockSize, 0), min(end-k*blockSize, blockSize)
		own := new([blockSize]loggedChange)
		copy(own[lo:hi], l.blocks[k][lo:hi])
		l.blocks[k] = own
	}
	return l
}

func (l changeList) all() iter.Seq[keyspace.Change] {
	return func(yield func(keyspace.Change) bool) {
		for i := range l.length {
			if !yield(l.at(i).Change) {
				return
			}
		}
	}
}

func (l changeList) backward() iter.Seq[keyspace.Change] {
	return func(yield func(keyspace.Change) bool) {
		for i := l.length - 1; i >= 0; i-- {
			if !yield(l.at(i).Change) {
				return
			}
		}
	}
}
