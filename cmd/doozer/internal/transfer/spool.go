package transfer

import (
	"bufio"
	"fmt"
	"os"
)

// spoolInMemory is how many bytes a spool holds before it takes a temporary file.
const spoolInMemory = 16 << 20

// A spool keeps the values of a source, which may not fit into memory. Without a place for a temporary file, as in some
// containers, they still stay there.
type spool struct {
	head []byte
	file *os.File // has what follows head
	out  *bufio.Writer
	size int64

	hasNoPlace bool
}

// add appends some bytes, and returns their offset.
func (s *spool) add(b []byte) (offset int64, err error) {
	offset = s.size
	s.size += int64(len(b))
	if s.file == nil && !s.hasNoPlace && s.size > spoolInMemory {
		s.open()
	}
	if s.file == nil {
		s.head = append(s.head, b...)
		return offset, nil
	}
	_, err = s.out.Write(b)
	return offset, spoolError(err)
}

func (s *spool) open() {
	f, err := os.CreateTemp("", "doozer-")
	if err != nil {
		s.hasNoPlace = true
		return
	}
	_ = os.Remove(f.Name()) // so that no secret stays behind after a kill; close tries again
	s.file, s.out = f, bufio.NewWriterSize(f, 1<<20)
}

// flush ends the calls of add. Afterwards, any goroutine may read.
func (s *spool) flush() error {
	if s.file == nil {
		return nil
	}
	return spoolError(s.out.Flush())
}

// read returns what one call of add has appended. The caller must not change it.
func (s *spool) read(offset int64, n int) ([]byte, error) {
	inHead := int64(len(s.head))
	if offset+int64(n) <= inHead {
		return s.head[offset : offset+int64(n)], nil
	}
	b := make([]byte, n)
	_, err := s.file.ReadAt(b, offset-inHead)
	return b, spoolError(err)
}

func (s *spool) close() {
	if s.file != nil {
		_ = s.file.Close() // nothing is kept
		_ = os.Remove(s.file.Name())
	}
}

func spoolError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("a large source needs a temporary file, in TMPDIR: %w", err)
}
