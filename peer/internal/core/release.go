package core

// These versions of links say that a process runs at least release 1.4.0 or 1.5.0.
const (
	LinksOfRelease14 = 5
	LinksOfRelease15 = 6
)

// EarlierMember names a member that runs a release before 1.4.0, or returns "".
func (c *Core) EarlierMember() string {
	l := &c.level
	if !c.Joined() {
		return ""
	}
	for _, id := range l.members() {
		if version, known := l.supported[id]; known && version < LinksOfRelease14 {
			return c.members.Named(id)
		}
	}
	return ""
}
