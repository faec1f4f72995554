package membership

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// A request is a change of /ctl under way.
type request struct {
	until time.Duration // when the request counts as lost; 0 means that its outcome will be reported
}

// Request proposes a change of /ctl, or forwards it to a voter if this node is none. It does nothing if a
// request for the same file is under way. The guard of m must fail once the change is made. Request reports
// whether it made a new request.
func (c *Controller) Request(m store.Mutation) (begun bool) {
	if _, ok := c.requests[m.Path]; ok {
		return false
	}
	if rev := revOf(c.store.Snapshot(), m.Path); rev > m.Guard {
		return false // the guard would fail, and the attempt would cost a rev
	}
	if !c.engine.Writable() {
		return c.forwardRequest(m)
	}
	c.requests[m.Path] = request{}
	c.config.Propose(m.Append(nil), func(e store.Event, err error) {
		delete(c.requests, m.Path)
		if e.Err != nil { // another member was faster, or the file has changed: wait before the next attempt
			c.requests[m.Path] = request{until: c.now + requestDelay*c.config.FillDelay}
		}
	})
	return true
}

// forwardRequest queues m for a voter to propose.
func (c *Controller) forwardRequest(m store.Mutation) (begun bool) {
	if len(c.forward) == codec.MaxForward {
		return false
	}
	c.requests[m.Path] = request{until: c.now + requestDelay*c.config.FillDelay}
	c.forward = append(c.forward, m.Append(nil))
	return true
}

// ForwardAgain says that the requests which this node has forwarded are probably lost.
func (c *Controller) ForwardAgain() {
	if !c.engine.Writable() {
		maps.DeleteFunc(c.requests, func(_ string, r request) bool { return r.until > 0 })
		c.nextReconcile = c.now
	}
}

func (c *Controller) forgetRequests() {
	for path, r := range c.requests {
		if r.until > 0 && c.now >= r.until {
			delete(c.requests, path)
		}
	}
}

// SendForward sends the queued mutations to a voter.
func (c *Controller) SendForward() {
	if len(c.forward) == 0 {
		return
	}
	if to := c.ProxyVoter(); to != "" {
		c.send(codec.Note{Kind: codec.Forward, To: to, Mutations: c.forward})
	}
	c.forward = nil
}

// ProxyVoter returns the voter that is to propose for this node. An observer uses the voter that it follows. A
// former voter that still votes on some instances, or is about to leave, follows nobody; it uses the voter that
// it heard last.
func (c *Controller) ProxyVoter() string {
	if id := c.engine.Upstream(); id != "" {
		return id
	}
	best := consensus.Peer{}
	for p := range c.engine.Peers() {
		if slices.Contains(c.engine.Voters(), p.ID) && (best.ID == "" || p.Silence < best.Silence) {
			best = p
		}
	}
	return best.ID
}

// onForward proposes the mutations of a Forward note that its sender may ask for.
func (c *Controller) onForward(n *codec.Note) {
	if !c.isWritable() || len(n.Mutations) > codec.MaxForward {
		return
	}
	for _, b := range n.Mutations {
		if m, err := store.DecodeMutation(b); err == nil && mayForward(m, n.From) {
			c.Request(m)
		}
	}
}

// signoutPath is the file in which the WebViews of all members record who has signed out.
const signoutPath = "/ctl/signout"

// mayForward reports whether member from may ask for m. A member may change its own files, claim or free a slot,
// record who signed out of its WebView, and lift the limit of ttls. The guard must fail once the change is made, because a Forward note
// may arrive twice.
func mayForward(m store.Mutation, from string) bool {
	switch {
	case m.Guard < store.Missing || m.Guard == store.Missing && m.Op == store.Del:
		return false
	case m.Path == signoutPath || m.Path == ctl.TTLLimitPath:
		return m.Op == store.Set
	case strings.HasPrefix(m.Path, calDir):
		return m.Op == store.Set && (string(m.Body) == from || len(m.Body) == 0)
	default:
		return strings.HasPrefix(m.Path, nodeDir(from)+"/") || strings.HasPrefix(m.Path, nsDirs) && strings.HasSuffix(m.Path, "/"+from)
	}
}
