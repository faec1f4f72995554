package peer

// These versions of links say that a process runs at least release 1.4.0 or 1.5.0.
const (
	linksOfRelease14 = 5
	linksOfRelease15 = 6
)

// EarlierMember names a member that runs a release before 1.4.0, or returns "". A member that this node has never
// reached does not count.
func (n *Node) EarlierMember() string {
	name := make(chan string, 1)
	n.withCore(func(c *Core) { name <- c.level.earlierMember() }, func() { name <- "" })
	return <-name
}

func (l *level) earlierMember() string {
	if !l.core.Joined() {
		return ""
	}
	for _, id := range l.members() {
		if version, known := l.supported[id]; known && version < linksOfRelease14 {
			return l.core.members.Named(id)
		}
	}
	return ""
}
