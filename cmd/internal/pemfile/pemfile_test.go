package pemfile

import (
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"

	"github.com/bmizerany/assert"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
)

// A chain, or the old and the new authority, are files that cat has joined. Each may begin with a byte order mark.
func TestJoinedFilesKeepAllBlocks(t *testing.T) {
	var joined []byte
	for _, body := range []string{"old", "new"} {
		joined = append(joined, "\ufeff"...)
		joined = append(joined, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte(body)})...)
	}
	name := filepath.Join(t.TempDir(), "ca.pem")
	assert.Equal(t, nil, os.WriteFile(name, joined, 0o600))

	text, err := Read(name)
	assert.Equal(t, nil, err)
	var bodies []string
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		bodies = append(bodies, string(block.Bytes))
	}
	assert.Equal(t, []string{"old", "new"}, bodies)
}

// PowerShell saves text as UTF-16, so the files that cat joins may differ in their encodings.
func TestJoinedFilesMayDifferInEncoding(t *testing.T) {
	encodings := map[string]encoding.Encoding{
		"UTF-8":    unicode.UTF8,
		"marked":   unicode.UTF8BOM,
		"UTF-16LE": unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
		"UTF-16BE": unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
	}
	block := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("authority")}))
	name := filepath.Join(t.TempDir(), "ca.pem")
	for first := range encodings {
		for second := range encodings {
			old, _ := encodings[first].NewEncoder().String(block)
			next, _ := encodings[second].NewEncoder().String(block)
			assert.Equal(t, nil, os.WriteFile(name, []byte(old+next), 0o600))

			text, err := Read(name)
			assert.Equal(t, nil, err)
			assert.Equal(t, block+block, string(text), first, second)
		}
	}
}
