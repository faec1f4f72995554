package web

import (
	"os/exec"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/clusterstatus"
)

// An empty -a would select the cluster of DOOZER_URI.
func TestSuggestedAddressIsOneWordAndNeverEmpty(t *testing.T) {
	for addr, want := range map[string]string{"": "HOST:PORT", "[::1]:8046": "[::1]:8046", "it's $HOME": "it's $HOME"} {
		v := &View{config: Config{Addr: addr, Members: fixedStatus{}}}
		words, err := exec.Command("sh", "-c", "printf '<%s>' "+v.commandPrefix()).Output()
		assert.Equal(t, nil, err)
		assert.Equal(t, "<doozer><-a><"+want+">", string(words))
	}
}

func TestObserverSuggestsTheVoters(t *testing.T) {
	a, b, c := clusterstatus.Member{Addr: "a:1", Voter: true}, clusterstatus.Member{Addr: "b:1", Voter: true}, clusterstatus.Member{Addr: "c:1"}
	for _, row := range []struct {
		self    string
		members []clusterstatus.Member
		want    string
	}{
		{"b:1", []clusterstatus.Member{c, b, a}, "b:1"},
		{"c:1", []clusterstatus.Member{c, b, a}, "a:1,b:1"},
		{"c:1", []clusterstatus.Member{c, {Voter: true}}, "c:1"},
	} {
		v := &View{config: Config{Addr: row.self, Members: fixedStatus{Members: row.members}}}
		assert.Equal(t, "doozer -a '"+row.want+"'", v.commandPrefix())
	}
}
