package recorder

import (
	"io"
	"time"
)

// The changes of clients wait behind all that a new part gives to the disk, and all hosts begin a new part at the same time. So a
// new part is stored in pieces, which take turns with the syncs of the current part.

const (
	pieceTime = 100 * time.Millisecond // what the disk should take for a piece
	minPiece  = 64 << 10
	maxPiece  = 16 << 20
)

// A pacer writes to a new part.
type pacer struct {
	to      io.Writer
	sync    func() error // of the new part
	current *part        // nil if nobody waits for its syncs; then the pacer only writes

	piece      int64 // the size of the piece that is being written
	unsynced   int64 // how much of it is written
	isExtended bool  // it has grown for the changes of the current part
	seen       int64 // the stored size of the current part after the last piece
	debt       int64 // what earlier pieces have been too small by, because the current part had two turns in a row
}

// begin makes the pacer take turns with the current part.
func (p *pacer) begin(current *part) {
	p.current = current
	p.piece = minPiece
	p.seen = current.storedSize()
}

func (p *pacer) Write(b []byte) (written int, err error) {
	if p.current == nil {
		return p.to.Write(b)
	}
	for written < len(b) && err == nil {
		var n int
		n, err = p.to.Write(b[written:min(len(b), written+int(p.piece-p.unsynced))])
		written += n
		p.unsynced += int64(n)
		if err == nil && p.unsynced == p.piece {
			err = p.endPiece()
		}
	}
	return written, err
}

// endPiece stores a piece, or extends it. The new part must also copy the changes of the current one. It would never be complete if
// it did not get more of the disk than those do, so it gets a quarter more.
func (p *pacer) endPiece() error {
	p.current.syncing.Lock()
	defer p.current.syncing.Unlock()
	grown := p.current.storedSize() - p.seen
	owed := grown * 5 / 4
	if due := owed + p.debt/4; due > p.piece && !p.isExtended { // all of the debt at once would delay the next change
		p.piece = due
		p.isExtended = true
		return nil
	}
	begin := time.Now()
	err := p.sync()
	took := max(time.Since(begin), time.Microsecond)
	p.seen += grown
	p.debt = max(p.debt+owed-p.piece, 0)
	inTime := p.piece * int64(pieceTime) / int64(took)
	p.piece = max(min(inTime, 2*p.piece, maxPiece), minPiece)
	p.unsynced = 0
	p.isExtended = false
	return err
}
