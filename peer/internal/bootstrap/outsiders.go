package bootstrap

import (
	"slices"
	"time"

	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/recovery"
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
func (a *Assembly) noteOutsider(m recovery.Message) {
	for k := range a.outsiders {
		if o := &a.outsiders[k]; o.id == m.From && o.addr != m.Addr { // another name of its host
			o.journal = &codec.Journal{}
		}
	}
	switch o := a.setOutsider(m.Addr, m.From); {
	case o == nil:
	case m.Role == recovery.Member || m.List == "" || m.InMemory():
		o.journal = &codec.Journal{}
	case m.Journal != nil:
		o.journal = m.Journal
	}
}

// hasSurvivorsList reports whether the list comes from a process that has left a lost cluster.
func (a *Assembly) hasSurvivorsList() bool {
	return a.isSurvivor() || a.listFrom.ID != "" || len(a.config.Others) > 0
}

// greetOutsiders asks for their journals. The greeting of a survivor also keeps them from founding a cluster without its data.
func (a *Assembly) greetOutsiders() {
	if !a.hasSurvivorsList() || a.own().journal == nil {
		return
	}
	for _, o := range a.outsiders {
		if o.id != "" && a.at(o.addr) == nil {
			a.send(o.id, codec.Assemble{Kind: codec.AssembleGreet})
		}
	}
}

// outsiderWaits returns the outsiders whose journals are the newest, or may be.
func (a *Assembly) outsiderWaits() (waits []wait) {
	if !a.hasSurvivorsList() {
		return nil
	}
	for _, o := range a.outsiders {
		switch {
		case a.hasNewest(o):
			waits = append(waits, wait{o.addr, timeout{o.since, noLimit}})
		case o.journal != nil || a.at(o.addr) != nil:
		case o.id != "" && !a.isComplete(), o.expected && a.recovers():
			waits = append(waits, wait{o.addr, timeout{o.since, a.config.Patience}})
		}
	}
	return waits
}

// hasNewest reports whether an outsider has data that is missing in the list, and the list has room for it. The journal of an unrelated
// cluster does not count.
func (a *Assembly) hasNewest(o outsider) bool {
	fits := a.at(o.addr) == nil && len(a.candidates) < codec.MaxAssembly
	if !fits || !a.isMissing(o.journal) {
		return false
	}
	data := a.claim(true).Data
	return data != nil && recovery.IsNewer(o.journal, data)
}

// addOutsider adds the host with the newest journal to the list, once the hosts of the list have shown theirs.
func (a *Assembly) addOutsider() {
	own, k := a.own().journal, slices.IndexFunc(a.outsiders, a.hasNewest)
	if k < 0 || !a.isSurvivor() {
		return
	}
	leads := own.HasData() && recovery.IsNewer(own, a.claim(false).Data)
	if !leads || a.logWait(noJournal) || a.othersMayFound() {
		return
	}
	a.config.Logger.Info("adding a host to the list of addresses: it has the newest journal", "addr", a.outsiders[k].addr, "data", a.outsiders[k].journal)
	a.setList(append(a.Addrs(), a.outsiders[k].addr))
}
