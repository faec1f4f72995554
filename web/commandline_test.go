package web

import (
	"os/exec"
	"testing"

	"github.com/bmizerany/assert"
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
	a, b, c := Member{Addr: "a:1", Role: Voter}, Member{Addr: "b:1", Role: Voter}, Member{Addr: "c:1", Role: Observer}
	for _, row := range []struct {
		self    string
		members []Member
		want    string
	}{
		{"b:1", []Member{c, b, a}, "b:1"},
		{"c:1", []Member{c, b, a}, "a:1,b:1"},
		{"c:1", []Member{c, {Role: Voter}}, "c:1"},
	} {
		v := &View{config: Config{Addr: row.self, Members: fixedStatus{Members: row.members}}}
		assert.Equal(t, "doozer -a '"+row.want+"'", v.commandPrefix())
	}
}
