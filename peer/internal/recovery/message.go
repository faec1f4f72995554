package recovery

import (
	"strings"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
)

// A Role is what the sender of an Assemble is. The wire format has no field for it.
type Role uint8

// The roles, in the order in which Classify tests for them.
const (
	Member         Role = iota + 1 // answers that its cluster exists and has a quorum
	Survivor                       // has left a lost cluster with its data
	StrandedMember                 // a member without a quorum
	LeavingMember                  // has a quorum, and polls the others because it was asked to stop
	Starter                        // has no cluster, and a list of hosts to found one with
	Joiner                         // has no cluster, and only attaches to one
)

// A Message is an Assemble and its sender.
type Message struct {
	*codec.Assemble
	From string
	Role Role // 0 if the note has no Assemble
}

// Classify returns the Assemble in a note, or the zero Message.
func Classify(n *codec.Note) Message {
	g := Message{Assemble: n.Assemble, From: n.From}
	switch {
	case g.Assemble == nil:
		return Message{}
	case g.Kind == codec.AssembleMember:
		g.Role = Member
	case g.Left != "":
		g.Role = Survivor
	case g.NoMajority && g.Journal != nil:
		g.Role = StrandedMember
	case g.InMemory():
		g.Role = LeavingMember
	case g.List != "":
		g.Role = Starter
	default:
		g.Role = Joiner
	}
	return g
}

// Greets reports whether the sender asks for an answer.
func (g Message) Greets() bool { return g.Kind == codec.AssembleGreet }

// Hosts returns the list of the sender.
func (g Message) Hosts() []string { return strings.Fields(g.List) }

// InMemory reports whether the sender describes data in its memory, and not a journal.
func (g Message) InMemory() bool { return g.Journal != nil && g.Journal.Memory }

// Assembles reports whether this is a greeting of a process that takes part in an assembly.
func (g Message) Assembles() bool {
	founds := g.Role == Starter || g.Role == Survivor && g.List != ""
	return g.Greets() && founds
}

// GreetsFrom returns the cluster whose member greets, or whose data a survivor without a list offers; or "".
func (g Message) GreetsFrom() string {
	if g.Greets() && g.InMemory() && !g.Assembles() {
		return g.Journal.Cluster
	}
	return ""
}

// Succeeds reports whether the data of the sender descends from that of a cluster.
func (g Message) Succeeds(cluster string) bool {
	return g.Journal != nil && ctl.ParseOrigin([]byte(g.Journal.Origin)).Has(cluster)
}

// Claim returns the data and the list of the sender.
func (g Message) Claim() Claim { return Claim{Data: g.Journal, Hosts: g.Hosts()} }

// hasQuorumIn reports whether the sender is a member of a cluster, and has a quorum.
func (g Message) hasQuorumIn(cluster string) bool {
	if g.Role == Member {
		return g.Cluster == cluster
	}
	return g.Role == LeavingMember && g.Journal.Cluster == cluster
}

// revIn returns the rev that the sender has reached as a member of a cluster, or 0. Its journal does not count.
func (g Message) revIn(cluster string) int64 {
	applied := g.InMemory() || g.Role == Member
	if applied && g.Journal != nil && g.Journal.Cluster == cluster {
		return g.Journal.Rev
	}
	return 0
}
