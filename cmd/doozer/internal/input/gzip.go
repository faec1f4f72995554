package input

import (
	"bufio"
	"compress/gzip"
	"io"
)

// A gzipReader reads all members of a compressed file. Like gzip, it ignores zeros behind the last one, which dd and
// tapes add.
type gzipReader struct {
	member gzip.Reader
	raw    *bufio.Reader
}

func (z *gzipReader) reset(file io.Reader) error {
	z.raw = bufio.NewReader(file)
	return z.beginMember()
}

func (z *gzipReader) beginMember() error {
	err := z.member.Reset(z.raw)
	z.member.Multistream(false)
	return err
}

func (z *gzipReader) Read(p []byte) (int, error) {
	for {
		n, err := z.member.Read(p)
		if err == io.EOF {
			err = z.nextMember()
		}
		if n > 0 || err != nil || len(p) == 0 {
			return n, err
		}
	}
}

// nextMember returns io.EOF if only zeros follow.
func (z *gzipReader) nextMember() error {
	for zeros := 0; ; zeros++ {
		switch b, err := z.raw.ReadByte(); {
		case err != nil:
			return err
		case b != 0 && zeros > 0: // the zeros are a hole
			return gzip.ErrHeader
		case b != 0:
			_ = z.raw.UnreadByte() // cannot fail after ReadByte
			return z.beginMember()
		}
	}
}
