package core

import (
	"github.com/ha/doozerd/peer/internal/linkversion"
)

// EarlierMember names a member that runs a release before 1.4.0, or returns "".
func (c *Core) EarlierMember() string {
	l := &c.level
	if !c.Joined() {
		return ""
	}
	for _, id := range l.members() {
		if version, known := l.supported[id]; known && version < linkversion.Release14 {
			return c.members.Named(id)
		}
	}
	return ""
}
