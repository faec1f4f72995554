package journal

import (
	"io"
	"math"
)

// A Mark is a place between two transactions of a file, at which another Reader can go on.
type Mark struct {
	Rev int64 // the file has no later change before the mark

	offset  int64
	sum     uint32
	last    Kind
	cluster string
	head    [headSize]byte // of the next record. Its checksum covers all earlier records, so it identifies the file
}

// Mark returns the place of r, or false if r would have to read on for that. Call it only between transactions.
func (r *Reader) Mark() (Mark, bool) {
	if r.err != nil || r.in.Buffered() < headSize {
		return Mark{}, false
	}
	head, _ := r.in.Peek(headSize)
	return Mark{Rev: r.rev, offset: r.offset, sum: r.sum, last: r.last, cluster: r.cluster, head: [headSize]byte(head)}, true
}

// GoTo makes r go on at a mark in its file. If the mark is not of that file, GoTo returns false, and r is unchanged.
func (r *Reader) GoTo(file io.ReaderAt, m Mark) bool {
	var head [headSize]byte
	if _, err := file.ReadAt(head[:], m.offset); err != nil || head != m.head {
		return false
	}
	r.in.Reset(io.NewSectionReader(file, m.offset, math.MaxInt64-m.offset))
	r.rev, r.offset, r.sum, r.last, r.cluster = m.Rev, m.offset, m.sum, m.last, m.cluster
	return true
}
