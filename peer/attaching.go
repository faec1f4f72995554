package peer

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/recovery"
	"github.com/ha/doozerd/peer/link"
)

// Errors of a node that finds no cluster.
var (
	// ErrNoMember: no member answers at the addresses to attach to.
	ErrNoMember = errors.New("no member answers")
	// ErrStranger: a process there belongs to a cluster of another name.
	ErrStranger = errors.New("a node of another cluster")
	// ErrGoesOn: this node had no majority and left its cluster, but that goes on. A node with another id can join it.
	ErrGoesOn error = errGoesOn{}
)

type errGoesOn struct{}

func (errGoesOn) Error() string {
	return "the cluster that this node has left goes on: start this one again"
}

// Is makes programs start again that know only ErrUnfounded.
func (errGoesOn) Is(target error) bool { return target == ErrUnfounded }

// attaching is the stage of a node that looks for a member at some addresses: those of its configuration and, after it has left a lost
// cluster, those of the other members.
type attaching struct {
	withoutCluster
	addrs   []string
	again   bool             // the node found a member before, but could not join through it
	failed  map[string]error // why there is no link, by address
	started bool
	since   time.Duration // when the first tick came

	unready  []string        // addresses where a process answers that has no cluster yet
	redialAt time.Duration   // when to ask there again; a process tells only when a link is opened
	without  map[string]bool // addresses where no member is: another process answers, or nobody listens

	founders []string     // the list of a process that has the data of a lost cluster and needs this host to found the next one
	member   *link.Remote // found
	overdue  bool         // attachTimeout has passed
	err      error        // why the node gives up
}

func newAttaching(e *nodeState, addrs []string, again bool) *attaching {
	e.redial(addrs)
	return &attaching{withoutCluster: withoutCluster{e}, addrs: addrs, again: again, failed: map[string]error{}, without: map[string]bool{}}
}

func (s *attaching) next() (stage, error) {
	switch {
	case s.member != nil:
		return joinCluster(s.nodeState, *s.member, func() stage { return newAttaching(s.nodeState, s.addrs, true) })
	case s.founders != nil && len(s.without) == len(s.addrs):
		return assemble(s.nodeState, s.founders)
	case s.mayFound() && (len(s.without) == len(s.addrs) || s.overdue): // the next cluster has ended before this node got its data
		return assemble(s.nodeState, append(s.addrs, s.config.Addr))
	default:
		return nil, s.err
	}
}

// mayFound reports whether this node has the data of a lost cluster, and fits into a list with the other hosts.
func (s *attaching) mayFound() bool { return s.former != nil && len(s.addrs) < codec.MaxAssembly }

func (s *attaching) tick(now time.Duration) {
	if !s.started {
		s.started, s.since = true, now
	}
	if len(s.unready) > 0 && now >= s.redialAt { // slow hosts are still being dialled, and would never answer if all began again
		s.dial(slices.DeleteFunc(slices.Clone(s.addrs), func(addr string) bool { return slices.Contains(s.unready, addr) }), s.others()...)
		s.dial(s.addrs, s.others()...)
		s.unready, s.redialAt = nil, now+redialInterval
	}
	if s.router.changed {
		s.dial(s.addrs, s.others()...)
	}
	s.report()
	s.overdue = now-s.since > attachTimeout
	switch {
	case !s.overdue:
		if s.mayGiveUp() && now-s.since >= startedTogether {
			s.err = s.failure()
		}
	case s.mayFound(): // it may have the only copy of the data
	case s.allFailed():
		s.err = s.failure()
	default:
		s.err = fmt.Errorf("%w at %s: the nodes there have not joined a cluster themselves", ErrNoMember, strings.Join(s.addrs, ", "))
	}
}

// report says in the status why a node that has never joined finds no member.
func (s *attaching) report() {
	if s.hasJoined() || len(s.without) == 0 {
		return
	}
	step := fmt.Sprintf("no host in -a has a cluster. To create one, give all hosts the same list, with each one's own address. "+
		"This node is %s, which its list lacks: see -l", ctl.Printable(s.config.Addr))
	s.lastStatus.Store(s.statusWithout("this node has found no member to attach to", step))
}

// others returns the processes at other addresses that have sent something. A member may wait for an answer from here before it leaves a lost
// cluster.
func (s *attaching) others() []link.Peer {
	return slices.DeleteFunc(s.router.unregistered(), func(p link.Peer) bool { return slices.Contains(s.addrs, p.Addr) })
}

func (s *attaching) met(addr string, other link.Remote) {
	if !slices.Contains(s.addrs, addr) {
		return
	}
	delete(s.failed, addr)
	switch {
	case s.former != nil && other.Cluster == s.former.Cluster():
		// The process there does not know yet that the cluster is lost. If this node joined that again, it would not know how it has voted.
		s.unready = append(s.unready, addr)
		return
	case other.Cluster != "":
		other.Addr = addr
		s.member = &other
		return
	}
	s.unready, s.without[addr] = append(s.unready, addr), true
	if s.former != nil {
		other.Addr = addr
		s.router.setAddr(other)
		s.router.note(s.former.Regroup().Offer(other.ID))
	}
}

// receive answers processes that assemble and have the address of this node in their list. This node takes part only if one of them has the
// data of a lost cluster: then there may be no member to attach to before this host has helped to found the next cluster.
func (s *attaching) receive(from link.Remote, r codec.Received) {
	s.router.markActive(from)
	for _, note := range r.Notes {
		if m := recovery.Classify(&note); note.Kind == codec.Assembling && m.Greets() {
			answer := codec.Assemble{Kind: codec.AssembleGreeted, Addr: s.config.Addr}
			s.router.note(codec.Note{Kind: codec.Assembling, From: s.config.ID, To: note.From, Assemble: &answer})
			if hosts := m.Hosts(); m.Role == recovery.Survivor && slices.Contains(hosts, s.config.Addr) {
				s.founders = hosts
			}
		}
	}
}

// unreachable gives up when every address has failed. If nobody listens at any of them, the node waits for startedTogether, because
// a script may have started the first member at the same moment. A node that found a member before waits for attachTimeout.
func (s *attaching) unreachable(addr string, err error) {
	if !slices.Contains(s.addrs, addr) {
		return
	}
	s.failed[addr] = err
	if delete(s.without, addr); errors.Is(err, link.ErrNobody) {
		s.without[addr] = true
	}
	if s.mayGiveUp() && len(s.without) < len(s.addrs) {
		s.err = s.failure()
	}
}

// mayGiveUp reports whether waiting for attachTimeout makes no sense.
func (s *attaching) mayGiveUp() bool {
	awaitsLookup := slices.ContainsFunc(s.addrs, func(addr string) bool { return lacksNameServer(s.failed[addr]) })
	return !s.again && s.allFailed() && !awaitsLookup
}

// lacksNameServer reports whether err is a lookup without an answer. The host of that name may be running.
func lacksNameServer(err error) bool {
	failure, ok := errors.AsType[*net.DNSError](err)
	return ok && !failure.IsNotFound
}

func (s *attaching) allFailed() bool {
	return !slices.ContainsFunc(s.addrs, func(addr string) bool { return s.failed[addr] == nil })
}

// failure returns the reason why no address leads to a member.
func (s *attaching) failure() (err error) {
	for _, addr := range s.addrs {
		if err = s.failed[addr]; errors.Is(err, link.ErrName) {
			return fmt.Errorf("%w answers at %s: %w", ErrStranger, addr, err)
		}
	}
	return fmt.Errorf("%w at %s: %w", ErrNoMember, strings.Join(s.addrs, ", "), err)
}

func (s *attaching) flush() {}
