package bootstrap

import (
	"log/slog"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/succession"
	"github.com/ha/doozerd/peer/codec"
)

// The list of a survivor names the voters that it knew. A host that is not among them may have a journal with newer data. So while that list
// counts:
//
//   - A process waits for the journal of each outsider that answers, and of each host that it was started with.
//   - If such a journal is the newest, the survivor with the newest data adds its host to the list. The others take that list over.

// An outsider is a host that is not in the list, or may not be in a later one.
type outsider struct {
	addr     string
	expected bool           // it is waited for even if no process answers there
	id       string         // of the process there; "" if none is known
	since    time.Duration  // when that has changed last
	journal  *codec.Journal // nil if that process has not shown one
}

// maxOutsiders bounds the hosts that this process remembers.
const maxOutsiders = 4 * codec.MaxAssembly

// setOutsider records that process id is at addr, or that none is if id is "".
func (a *Assembly) setOutsider(addr, id string) *outsider {
	if id == "" {
		a.noteAbsent(addr)
	} else {
		delete(a.absent, addr)
	}
	k := slices.IndexFunc(a.outsiders, func(o outsider) bool { return o.addr == addr })
	if k < 0 {
		if id == "" || len(a.outsiders) >= maxOutsiders {
			return nil
		}
		k, a.outsiders = len(a.outsiders), append(a.outsiders, outsider{addr: addr})
	}
	o := &a.outsiders[k]
	if o.id != id {
		o.id, o.since, o.journal = id, a.now, nil
	}
	return o
}

// noteOutsider records what a note says of the journal of its sender. A member has none that counts, nor has a process that only attaches.
func (a *Assembly) noteOutsider(from string, m *codec.Assemble) {
	for k := range a.outsiders {
		if o := &a.outsiders[k]; o.id == from && o.addr != m.Addr { // another name of its host
			o.journal = &codec.Journal{}
		}
	}
	switch o := a.setOutsider(m.Addr, from); {
	case o == nil:
	case m.Kind == codec.AssembleMember || m.List == "" || m.Journal != nil && m.Journal.Memory:
		o.journal = &codec.Journal{}
	case m.Journal != nil:
		o.journal = m.Journal
	}
}

// hasSurvivorsList reports whether the list comes from a process that has left a lost cluster.
func (a *Assembly) hasSurvivorsList() bool {
	return a.config.Left != "" || a.listFrom.ID != "" || len(a.config.Others) > 0
}

// greetOutsiders asks for their journals. The greeting of a survivor also keeps them from founding a cluster without its data.
func (a *Assembly) greetOutsiders() {
	for _, o := range a.outsiders {
		if o.id != "" && a.at(o.addr) == nil && a.hasSurvivorsList() && a.own().journal != nil {
			a.send(o.id, codec.Assemble{Kind: codec.AssembleGreet})
		}
	}
}

// awaitedOutsider returns the address of an outsider whose journal is the newest, or may be; "" if there is none.
func (a *Assembly) awaitedOutsider() string {
	if !a.hasSurvivorsList() {
		return ""
	}
	for _, o := range a.outsiders {
		mayShow := o.journal == nil && a.now-o.since < a.config.Patience && (o.id != "" && !a.isComplete() || o.expected && a.recovers())
		if a.at(o.addr) == nil && mayShow || a.hasNewest(o) {
			if a.now-o.since >= warnTime {
				a.logOnce(slog.LevelWarn, "journal "+o.addr, "a host that was not a voter may have the newest journal: no cluster is created yet", "addr", o.addr, "for", a.config.Patience)
			}
			return o.addr
		}
	}
	return ""
}

// hasNewest reports whether an outsider has data that is missing in the list, and the list has room for it. The journal of an unrelated
// cluster does not count.
func (a *Assembly) hasNewest(o outsider) bool {
	data := a.claim(true).Data
	return a.at(o.addr) == nil && len(a.candidates) < codec.MaxAssembly && a.isMissing(o.journal) && data != nil && succession.IsNewer(o.journal, data)
}

// addOutsider adds the host with the newest journal to the list, once the hosts of the list have shown theirs.
func (a *Assembly) addOutsider() {
	own, k := a.own().journal, slices.IndexFunc(a.outsiders, a.hasNewest)
	if k < 0 || a.config.Left == "" || !own.HasData() || !succession.IsNewer(own, a.claim(false).Data) || a.awaitsJournal() || a.othersMayFound() {
		return
	}
	a.config.Logger.Info("adding a host to the list of addresses: it has the newest journal", "addr", a.outsiders[k].addr, "data", a.outsiders[k].journal)
	a.setList(append(a.Addrs(), a.outsiders[k].addr))
}
