package web

import (
	"cmp"
	"strings"
)

// commandPrefix begins every command line that a page suggests. It names this node, because DOOZER_URI in the reader's
// shell may name another cluster. If the node's address is unknown, the command fails until the reader fills it in.
func (v *View) commandPrefix() string {
	addr := cmp.Or(v.config.Addr, "HOST:PORT")
	return "doozer -a '" + strings.ReplaceAll(addr, "'", `'\''`) + "'"
}
