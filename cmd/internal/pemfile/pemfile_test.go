package pemfile

import (
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"

	"github.com/bmizerany/assert"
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
