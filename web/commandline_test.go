package web

import (
	"os/exec"
	"testing"

	"github.com/bmizerany/assert"
)

// An empty -a would select the cluster of DOOZER_URI.
func TestSuggestedAddressIsOneWordAndNeverEmpty(t *testing.T) {
	for addr, want := range map[string]string{"": "HOST:PORT", "[::1]:8046": "[::1]:8046", "it's $HOME": "it's $HOME"} {
		v := &View{config: Config{Addr: addr}}
		words, err := exec.Command("sh", "-c", "printf '<%s>' "+v.commandPrefix()).Output()
		assert.Equal(t, nil, err)
		assert.Equal(t, "<doozer><-a><"+want+">", string(words))
	}
}
