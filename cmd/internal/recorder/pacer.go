package recorder

import (
	"io"
	"sync"
	"time"
)

// The changes of clients wait behind all that a new segment gives to the disk, and all hosts begin a new segment at the same time. So a
// new segment is stored in pieces, which take turns with the syncs of the current segment.

const (
	pieceTime = 100 * time.Millisecond // what the disk should take for a piece
	minPiece  = 64 << 10
	maxPiece  = 16 << 20

	instalments = 4 // a debt is spread over several pieces: all at once would delay the next change

	// pauseShare is by how much the pause after a piece is shorter than its sync. A sync can block other calls to the file
	// system, so a change may be able to ask for its turn only afterwards.
	pauseShare = 8
)

// A fairMutex goes to a goroutine that waits, even if the holder locks again at once.
type fairMutex struct {
	next sync.Mutex // held by the goroutine that is next
	sync.Mutex
}

func (m *fairMutex) Lock() {
	m.next.Lock()
	defer m.next.Unlock()
	m.Mutex.Lock()
}

// A pacer writes to a new segment.
type pacer struct {
	to      io.Writer
	sync    func() error // of the new segment
	current *segment     // nil if nobody waits for its syncs; then the pacer only writes

	keepsTurn bool // the caller holds current.syncing, and the pacer releases the lock only after each piece

	latency time.Duration // of the fastest sync since the last piece of minPiece

	piece    int64 // the size of the piece that is being written
	unsynced int64 // how much of it is written
	seen     int64 // the stored size of the current segment after the last piece
	debt     int64 // what the new segment must still store for the turns of the current segment
}

// begin makes the pacer take turns with the current segment.
func (p *pacer) begin(current *segment) {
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

// endPiece stores a piece, and sets the size of the next one. The new segment must also copy the changes of the current one. It would
// never be complete if it did not get more of the disk than those do, so it gets a quarter more.
func (p *pacer) endPiece() error {
	if !p.keepsTurn {
		p.current.syncing.Lock()
	}
	begin := time.Now()
	err := p.sync()
	took := max(time.Since(begin), time.Microsecond)
	grown := p.current.storedSize() - p.seen
	p.seen += grown
	p.debt = max(p.debt+grown*5/4-p.piece, 0)
	if p.piece == minPiece || took < p.latency {
		p.latency = took
	}
	// No smaller piece lowers the latency of a sync. So a piece may always spend as long again on its bytes.
	inTime := p.piece * int64(max(pieceTime, 2*p.latency)) / int64(took)
	p.piece = max(min(inTime, 2*p.piece, maxPiece), minPiece, p.debt/instalments)
	p.unsynced = 0
	p.current.syncing.Unlock()
	time.Sleep(took / pauseShare)
	if p.keepsTurn {
		p.current.syncing.Lock()
	}
	return err
}
