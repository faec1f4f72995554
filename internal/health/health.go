// Package health names the conditions in which a node is of less use to clients than other nodes may be. A node finds
// its condition, its server reports it, and clients choose their server by it.
//
// A condition is only a hint. No guarantee may depend on it.
package health

// A Condition says how well a node follows its cluster. It is the value of the flags in the response to a REV.
type Condition int32

// The conditions. Clients take any other value than Working for a fault, because later releases may add some.
const (
	Working  Condition = 0
	NoQuorum Condition = 256 // the node has had no contact with a quorum for a moment
	Lagging  Condition = 512 // it is far behind other members
)

// String returns what is wrong with a server.
func (c Condition) String() string {
	switch c {
	case Working:
		return "the server works"
	case NoQuorum:
		return "the server has no contact with a quorum"
	case Lagging:
		return "the server is far behind its cluster"
	}
	return "the server reports a fault"
}
