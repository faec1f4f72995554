package web

import (
	"cmp"
	"slices"
	"strings"
)

// commandPrefix begins every command line that a page suggests. It names this cluster, because DOOZER_URI in the reader's
// shell may name another one. If no address is known, the command fails until the reader fills it in.
func (v *View) commandPrefix() string {
	addrs := cmp.Or(v.writableAddrs(), "HOST:PORT")
	return "doozer -a '" + strings.ReplaceAll(addrs, "'", `'\''`) + "'"
}

// writableAddrs returns this node's address if the node is a voter, or knows none. Otherwise it lists the voters,
// because an observer refuses writes.
func (v *View) writableAddrs() string {
	var voters []string
	for _, m := range v.config.Members.Status().Members {
		if m.Role == Voter && m.Addr != "" {
			voters = append(voters, m.Addr)
		}
	}
	if len(voters) == 0 || slices.Contains(voters, v.config.Addr) {
		return v.config.Addr
	}
	slices.Sort(voters)
	return strings.Join(voters, ",")
}
