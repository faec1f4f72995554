package consensus

import "encoding/binary"

// log keeps the newest applied decisions for engines that have to catch up.
type log struct {
	first    uint64   // the oldest instance kept
	entries  []packed // instance i is entries[i%len]
	count    int
	bytes    int
	maxBytes int
	retain   int    // the length of entries, unless the log is extended
	extended bool   // see Engine.ExtendLog
	chunk    []byte // memory for the next entries
}

// packed is a Batch in one piece. The log has a hundred thousand mutations, and the garbage collector would look at each of
// them several times a second.
type packed struct {
	proposer  string
	seq       uint64
	mutations []byte // each with its length before it; usually a part of a chunk
	count     int32  // of mutations
	bytes     int32  // of mutations, without their lengths
}

// chunkSize is how much memory the log allocates at once.
const chunkSize = 64 << 10

func newLog(retain, maxBytes int) log {
	return log{entries: make([]packed, retain), maxBytes: maxBytes, retain: retain}
}

// entrySize is about the memory of one entry.
const entrySize = 64

// ExtendLog says whether the log may have more than Retain instances. Its entries may then take RetainBytes, as its
// mutations do. That is for the time in which another engine fetches a snapshot and the log after it. Busy voters skip
// thousands of instances a second, so a large snapshot would be too old whenever it has arrived.
func (e *Engine) ExtendLog(on bool) {
	l := &e.log
	if l.extended = on; !on && len(l.entries) > l.retain {
		l.resize(l.retain)
	}
}

// spareLogBytes is how much of the log is kept although all engines that we know of have applied it. The observer of another voter may
// switch to us.
const spareLogBytes = 8 << 20

// dropSpareLog drops the rest of that log. It would take more memory than the data of most clusters.
func (e *Engine) dropSpareLog() {
	l := &e.log
	if l.bytes <= spareLogBytes || l.extended || len(e.departed) > 0 {
		return
	}
	byAll := e.window.applied
	for p := range e.Peers() {
		byAll = min(byAll, p.Applied)
	}
	for l.bytes > spareLogBytes && l.count > 1 && l.first <= byAll {
		l.dropFirst()
	}
}

// Backlog returns how many bytes of mutations the voter id lacked when its last heartbeat arrived, as far as our log
// has them. It is 0 for ourselves and for nodes that are not voters.
func (e *Engine) Backlog(id string) (bytes int) {
	if p := e.peer(id); p != nil {
		for i := max(p.applied+1, e.log.first); i <= p.oursAtStatus; i++ {
			bytes += int(e.log.at(i).bytes)
		}
	}
	return bytes
}

// resize changes the number of entries, and keeps the newest.
func (l *log) resize(size int) {
	for l.count > size {
		l.dropFirst()
	}
	old := *l
	l.entries = make([]packed, size)
	for i := l.first; i < l.first+uint64(l.count); i++ {
		*l.at(i) = *old.at(i)
	}
}

// restart empties the log. The next instance to append is the one after instance.
func (l *log) restart(instance uint64) {
	clear(l.entries)
	l.first, l.count, l.bytes = instance+1, 0, 0
}

func (l *log) append(i uint64, batch Batch) {
	must(i == l.first+uint64(l.count), "the log has a gap")
	switch {
	case l.count < len(l.entries):
	case l.extended && 2*l.count*entrySize <= l.maxBytes:
		l.resize(2 * l.count)
	default:
		l.dropFirst()
	}
	*l.at(i) = l.pack(&batch)
	l.count++
	l.bytes += int(l.at(i).bytes)
	for l.bytes > l.maxBytes && l.count > 1 {
		l.dropFirst()
	}
}

func (l *log) dropFirst() {
	p := l.at(l.first)
	l.bytes -= int(p.bytes)
	*p = packed{}
	l.first++
	l.count--
}

// from returns the batches from instance i on, as many as fit in one message: at most limit, and with at most maxBytes of
// mutations. It returns false if the log does not have i.
func (l *log) from(i uint64, limit, maxBytes int) ([]Batch, bool) {
	if i < l.first || i >= l.first+uint64(l.count) {
		return nil, false
	}
	batches := make([]Batch, l.fitting(i, limit, maxBytes))
	for k := range batches {
		batches[k] = l.at(i + uint64(k)).batch()
	}
	return batches, true
}

// fitting returns how many batches from instance i on fit in one message, at most limit. It is at least one,
// however large that batch is.
func (l *log) fitting(i uint64, limit, maxBytes int) int {
	limit = min(limit, int(l.first+uint64(l.count)-i))
	size, bytes := 0, 0
	for n := range limit {
		p := l.at(i + uint64(n))
		size += p.size()
		bytes += int(p.bytes)
		if n > 0 && (size > MaxMessageSize || bytes > maxBytes) {
			return n
		}
	}
	return limit
}

func (l *log) at(i uint64) *packed { return &l.entries[i%uint64(len(l.entries))] }

func (l *log) pack(b *Batch) packed {
	p := packed{proposer: b.Proposer, seq: b.Seq, count: int32(len(b.Mutations)), bytes: int32(b.bytes())}
	if p.count == 0 {
		return p
	}
	if size := b.bytes() + len(b.Mutations)*binary.MaxVarintLen32; size > cap(l.chunk)-len(l.chunk) {
		l.chunk = make([]byte, 0, max(size, chunkSize))
	}
	start := len(l.chunk)
	for _, m := range b.Mutations {
		l.chunk = binary.AppendUvarint(l.chunk, uint64(len(m)))
		l.chunk = append(l.chunk, m...)
	}
	p.mutations = l.chunk[start:len(l.chunk):len(l.chunk)]
	return p
}

func (p *packed) batch() Batch {
	b := Batch{Proposer: p.proposer, Seq: p.seq}
	if p.count > 0 {
		b.Mutations = make([][]byte, 0, p.count)
	}
	for rest := p.mutations; len(rest) > 0; {
		size, n := binary.Uvarint(rest)
		end := n + int(size)
		b.Mutations, rest = append(b.Mutations, rest[n:end:end]), rest[end:]
	}
	return b
}

// size returns the size of the batch.
func (p *packed) size() int { return int(p.bytes) + itemOverhead*(1+int(p.count)) }

// itemOverhead is what each batch and each mutation adds to the size of a message, besides its bytes. It accounts
// for what many small items cost the receiver.
const itemOverhead = 32

// size returns how much b adds to the size of a message.
func (b *Batch) size() int { return b.bytes() + itemOverhead*(1+len(b.Mutations)) }

func (b *Batch) bytes() int {
	n := 0
	for _, m := range b.Mutations {
		n += len(m)
	}
	return n
}
