package journal

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"sync"

	"github.com/ha/doozerd/store"
)

// A line like this one begins every file. Its number is the version of the format:
//
//   - 2 is for data of level 3. An earlier release would skip the attributes of keys, and keys with a lease would never expire.
//   - 3 is for a segment with several epochs. An earlier release would take all of it for the first one.
//   - 4 is for data of level 4. An earlier release would run a cluster that no later one could join host by host.
//
// The first checksum continues that of firstLine in all versions, so one byte changes the version of a file.
const (
	firstLine = "doozer journal 1\n"

	versionAt   = len(firstLine) - 2
	lastVersion = 4
)

// versionFor returns the version of a file with the snapshot of a cluster at a level.
func versionFor(level int) int {
	switch {
	case level >= store.LevelTickets:
		return 4
	case level >= store.LevelKeys:
		return 2
	}
	return 1
}

// SetVersion changes the version of a file whose first line is written.
func SetVersion(file io.WriterAt, version int) error {
	_, err := file.WriteAt([]byte{byte('0' + version)}, int64(versionAt))
	return err
}

// headSize is the size of what precedes each record: its length and its checksum, four bytes each, most significant byte
// first.
const headSize = 8

// writeSize is how many bytes are buffered before they are written. A journal with thousands of changes a second writes them 5 times a
// second, in one piece each time.
const writeSize = 1 << 20

// castagnoli is made when it is needed: that takes time, and most commands of doozer do without.
var castagnoli = sync.OnceValue(func() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) })

// A Writer writes one file. It buffers: Flush passes the records on.
type Writer struct {
	out  *bufio.Writer
	sum  uint32 // checksum of the record before. The next one continues it, so no record can vanish between others
	size int64
	buf  []byte
}

// NewWriter begins a file of version 1 with its header.
func NewWriter(w io.Writer, header Record) (*Writer, error) { return NewWriterFor(w, header, 0) }

// NewWriterFor begins a file of the version that the level of its data needs.
func NewWriterFor(w io.Writer, header Record, level int) (*Writer, error) {
	line := []byte(firstLine)
	line[versionAt] = byte('0' + versionFor(level))
	j := &Writer{out: bufio.NewWriterSize(w, writeSize), sum: crc32.Checksum([]byte(firstLine), castagnoli()), size: int64(len(firstLine))}
	if _, err := j.out.Write(line); err != nil {
		return nil, err
	}
	header.Kind = Header
	return j, j.Write(header)
}

// Write adds a record. The caller keeps to the order of the kinds. After an error, the end of the file is undefined.
func (w *Writer) Write(r Record) error {
	w.buf = r.append(append(w.buf[:0], make([]byte, headSize)...))
	body := w.buf[headSize:]
	if len(body) > MaxRecord {
		return fmt.Errorf("a record of %d bytes, more than %d", len(body), MaxRecord)
	}
	binary.BigEndian.PutUint32(w.buf, uint32(len(body)))
	w.sum = checksum(w.sum, w.buf[:4], body)
	binary.BigEndian.PutUint32(w.buf[4:], w.sum)
	n, err := w.out.Write(w.buf)
	w.size += int64(n)
	if cap(w.buf) > 1<<20 {
		w.buf = nil
	}
	return err
}

// checksum continues the checksum of the record before with the length and the body of the next one.
func checksum(before uint32, length, body []byte) uint32 {
	return crc32.Update(crc32.Update(before, castagnoli(), length), castagnoli(), body)
}

// Flush writes what is buffered.
func (w *Writer) Flush() error { return w.out.Flush() }

// Size returns the size of the file, with what is buffered.
func (w *Writer) Size() int64 { return w.size }

// WriteBackup writes the files of a tree as a backup.
func WriteBackup(to io.Writer, header Record, tree *store.Snapshot) error {
	w, err := NewWriterFor(to, header, tree.Level())
	if err != nil {
		return err
	}
	for e := range tree.Files(0) {
		if err := w.Write(FileOf(&e)); err != nil {
			return err
		}
	}
	if err := w.Write(Record{Kind: StateEnd, Rev: tree.Rev(), Time: header.Time}); err != nil {
		return err
	}
	return w.Flush()
}
