package input

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/ha/doozerd/internal/foreign"
)

// MaxJSONValue limits the text of one value in JSON, in bytes.
const MaxJSONValue = foreign.MaxJSONValue

const byteOrderMark = "\ufeff"

// plainText returns text as UTF-8 without a byte order mark. Text with such a mark may be in UTF-16: some editors and shells write that.
func plainText(r io.Reader) *bufio.Reader {
	text := bufio.NewReader(r)
	start, _ := text.Peek(len(byteOrderMark)) // an error comes again
	switch {
	case string(start) == byteOrderMark:
		_, _ = text.Discard(len(start))
	case isUTF16(start):
		return bufio.NewReader(unicode.UTF16(unicode.LittleEndian, unicode.ExpectBOM).NewDecoder().Reader(text))
	}
	return text
}

func isUTF16(start []byte) bool {
	return bytes.HasPrefix(start, []byte("\xff\xfe")) || bytes.HasPrefix(start, []byte("\xfe\xff"))
}

// ErrEncoding reports text that is not UTF-8.
var ErrEncoding = foreign.ErrEncoding

type validText struct{ io.Reader }

// ValidText returns a reader that returns ErrEncoding where the text is not UTF-8. A JSON decoder would replace what it cannot read.
func ValidText(r io.Reader) io.Reader {
	return validText{transform.NewReader(r, encoding.UTF8Validator)}
}

func (t validText) Read(p []byte) (int, error) {
	n, err := t.Reader.Read(p)
	if errors.Is(err, encoding.ErrInvalidUTF8) {
		err = ErrEncoding
	}
	return n, err
}

// magicLen is how many bytes checkPlain needs.
const magicLen = 8

// checkPlain returns an error if a file that begins like this has to be converted first.
func checkPlain(start []byte) error {
	for magic, program := range map[string]string{
		"\x1f\x8b": "gzip", "\xfd7zXZ": "xz", "\x28\xb5\x2f\xfd": "zstd", "BZh": "bzip2", "PK\x03\x04": "zip",
	} {
		if bytes.HasPrefix(start, []byte(magic)) {
			return fmt.Errorf("it is compressed by %s: decompress it first", program)
		}
	}
	if len(start) > 3 && (start[0] == 0) != (start[1] == 0) && (start[0] == 0) == (start[2] == 0) && (start[1] == 0) == (start[3] == 0) {
		return errors.New("it is text in UTF-16, without a byte order mark: convert it to UTF-8")
	}
	return nil
}

// Decode returns what a person has written to a file, as UTF-8 and with the line ends of Unix. What is not valid UTF-8 stays as it is.
func Decode(raw []byte) (text string, err error) {
	if err := checkPlain(raw); err != nil {
		return "", err
	}
	decoded, err := io.ReadAll(plainText(bytes.NewReader(raw)))
	return strings.ReplaceAll(string(decoded), "\r\n", "\n"), err
}
