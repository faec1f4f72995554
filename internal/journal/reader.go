package journal

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
)

// Errors of a Reader.
var (
	// ErrFormat reports a file that is no journal and no backup.
	ErrFormat = errors.New("this is no journal and no backup of doozer")
	// ErrVersion reports a file of a later release.
	ErrVersion = errors.New("the file has a later format: read it with a newer release")
)

// A DamageError reports that a file cannot be read from Offset on. Everything before is intact. Torn is set if the rest is what a
// crash leaves of writes that were not synced yet.
type DamageError struct {
	Offset int64
	Torn   bool
	cause  error
}

func (e *DamageError) Error() string {
	if e.Torn {
		return fmt.Sprintf("the file ends in the middle of a record, at byte %d", e.Offset)
	}
	return fmt.Sprintf("the file is damaged at byte %d: %v", e.Offset, e.cause)
}

func (e *DamageError) Unwrap() error { return e.cause }

var (
	errChecksum = errors.New("a checksum is wrong")
	errLength   = errors.New("the length of a record is wrong")
	errOrder    = errors.New("a record is in the wrong place")
	errLineEnds = errors.New("its line ends were changed, as if it were text")
)

// A Reader reads one file. It checks everything that it returns.
type Reader struct {
	in     *bufio.Reader
	sum    uint32
	offset int64 // of the next record
	header Record
	last   Kind  // of the record before
	rev    int64 // of the snapshot and the changes so far
	buf    []byte
	err    error
	synced int64 // see Synced

	version int
	cluster string // see Cluster

	wanted     func(path []byte) bool // see Only
	skipsFiles bool                   // of a File record, Next checks only the checksum, and returns only the Kind
	borrows    bool                   // the Body of a record is valid only until the next one is read
}

// NewReader reads the header. The error is ErrFormat, ErrVersion, a *DamageError, or one of r.
func NewReader(r io.Reader) (*Reader, error) {
	j := &Reader{in: bufio.NewReaderSize(r, 256<<10), sum: crc32.Checksum([]byte(firstLine), castagnoli()), offset: int64(len(firstLine))}
	line := make([]byte, len(firstLine))
	n, err := io.ReadFull(j.in, line)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, err
	}
	if j.version, err = versionOf(string(line[:n])); err != nil {
		return nil, err
	}
	if j.header, err = j.Next(); errors.Is(err, io.EOF) {
		err = &DamageError{Offset: j.offset, Torn: true, cause: io.ErrUnexpectedEOF}
	}
	return j, err
}

// versionOf returns the version of a file that begins with line.
func versionOf(line string) (int, error) {
	rest, isJournal := strings.CutPrefix(line, firstLine[:versionAt])
	isKnown := rest != "" && '1' <= rest[0] && rest[0] <= '0'+lastVersion
	switch {
	case strings.HasPrefix(firstLine[:versionAt], line), isJournal && isKnown && len(rest) == 1:
		return 0, &DamageError{Torn: true, cause: io.ErrUnexpectedEOF}
	case !isJournal || len(line) < len(firstLine):
		return 0, ErrFormat
	case isKnown && rest[1] == '\r':
		return 0, &DamageError{Offset: int64(len(firstLine)) - 1, cause: errLineEnds}
	case !isKnown || rest[1] != '\n':
		return 0, ErrVersion
	}
	return int(rest[0] - '0'), nil
}

// Cluster returns the id of the cluster, or of its epoch, to which the last record belongs.
func (r *Reader) Cluster() string { return r.cluster }

// Header returns the first record.
func (r *Reader) Header() Record { return r.header }

// Only makes Next leave out the path, the value, the session and the author of each record whose path is not wanted.
// That spares a reader of few files most of its work. wanted must not keep its argument.
func (r *Reader) Only(wanted func(path []byte) bool) { r.wanted = wanted }

// Offset returns how many bytes were read without an error.
func (r *Reader) Offset() int64 { return r.offset }

// Synced returns up to which offset the file was on the disk when the last record was written, or 0 if that is unknown.
func (r *Reader) Synced() int64 { return r.synced }

// Next returns the next record. The error is io.EOF at the end, a *DamageError, or one of the underlying reader. It stays.
func (r *Reader) Next() (Record, error) {
	if r.err != nil {
		return Record{}, r.err
	}
	record, err := r.next()
	for err == nil && record.Kind == KeyHistory {
		record, err = r.next()
	}
	if err != nil {
		r.err = err
	}
	return record, err
}

func (r *Reader) next() (record Record, err error) {
	var head [headSize]byte
	if k, err := io.ReadFull(r.in, head[:]); errors.Is(err, io.ErrUnexpectedEOF) {
		return record, r.atUnreadable(err, head[:k])
	} else if err != nil {
		return record, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > MaxRecord {
		return record, r.atUnreadable(errLength, head[:])
	}
	body, err := r.body(int(n))
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return record, r.atUnreadable(errLength, head[:], body)
	} else if err != nil {
		return record, err
	}
	sum := checksum(r.sum, head[:4], body)
	if sum != binary.BigEndian.Uint32(head[4:]) {
		return record, r.atUnreadable(errChecksum, head[:], body)
	}
	if r.skipsFiles && isFile(body) {
		record = Record{Kind: File}
	} else if err = record.decode(body, r.wanted); err != nil {
		return Record{}, r.damage(err)
	}
	if !r.borrows {
		record.Body = bytes.Clone(record.Body)
	}
	if !r.mayFollow(record) {
		return Record{}, r.damage(errOrder)
	}
	r.synced, r.cluster = record.syncedAt(r.offset), cmp.Or(record.Cluster, r.cluster)
	r.sum, r.offset = sum, r.offset+int64(headSize)+int64(n)
	if record.Kind == KeyHistory {
		return record, nil
	}
	if r.last = record.Kind; record.Kind >= StateEnd {
		r.rev = record.Rev
	}
	return record, nil
}

// body reads n bytes, or what is left before an error. Its memory grows with what is there, not with what the file announces.
func (r *Reader) body(n int) ([]byte, error) {
	if n <= r.in.Buffered() {
		buffered, _ := r.in.Peek(n)
		_, err := r.in.Discard(n)
		return buffered, err
	}
	r.buf = r.buf[:0]
	for len(r.buf) < n {
		step := min(n-len(r.buf), 1<<20)
		start := len(r.buf)
		r.buf = append(r.buf, make([]byte, step)...)
		k, err := io.ReadFull(r.in, r.buf[start:])
		r.buf = r.buf[:start+k]
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return r.buf, err
		}
	}
	return r.buf, nil
}

// mayFollow reports whether the record has its place after the one before.
func (r *Reader) mayFollow(next Record) bool {
	switch next.Kind {
	case Header:
		return r.last == 0
	case File, KeyHistory, StateEnd:
		return r.last == Header || r.last == File
	case Position:
		return r.last >= StateEnd && next.Rev >= r.rev
	}
	return r.last >= StateEnd && next.Rev > r.rev
}

func (r *Reader) damage(cause error) error { return &DamageError{Offset: r.offset, cause: cause} }

// A Boundary is a place in a file: after the snapshot, and between two records.
type Boundary struct {
	Offset int64
	sum    uint32 // checksum of the record before
}

// Boundary returns the boundary before the next record.
func (r *Reader) Boundary() Boundary { return Boundary{r.offset, r.sum} }

// Boundary returns the boundary before the next record. The records before may still be buffered.
func (w *Writer) Boundary() Boundary { return Boundary{w.size, w.sum} }

// ReadFrom returns a Reader for the changes from a boundary on. The first byte of r is that at the boundary.
func ReadFrom(r io.Reader, b Boundary) *Reader {
	return &Reader{in: bufio.NewReaderSize(r, 256<<10), sum: b.sum, offset: b.Offset, last: StateEnd}
}

// Append returns a Writer that continues the file at a boundary. w must write there.
func (b Boundary) Append(w io.Writer) *Writer {
	return &Writer{out: bufio.NewWriterSize(w, writeSize), sum: b.sum, size: b.Offset}
}
