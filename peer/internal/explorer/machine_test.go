package explorer

import (
	"fmt"
	"time"

	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/epoch"
)

// This file does for the real machine what the network, peer/seeking.go and peer/epochs.go do.

const (
	now      = time.Hour
	maxTicks = 16 // in a row, until a machine waits
)

// A message is the state of a machine.
type message struct {
	id, addr string
	codec.EpochState
}

func (m *message) sharesBallot(other *message) bool {
	return m.Promised == other.Promised && m.Leader == other.Leader
}

// A view has the message that a host has heard from each other one, or 0.
type view [maxHosts]id

// A tick is all that a machine gets. Like a state, it has no padding.
type tick struct {
	machine, data        id
	view                 view
	least, stored, shown int8 // see epoch.Local
	disk                 byte
	list                 letters
	isMember             bool
	timing
}

// A timing is what the clock and the failure detector tell a machine.
type timing struct {
	isDue  bool // its wait for the lead has ended
	isLive bool // it takes its epoch for merely slow: see epoch.Local
}

// An outcome is what a machine makes of a tick.
type outcome struct {
	machine id
	kind    epoch.StepKind
	epoch   int8
	via     int            // of Join
	moves   [maxHosts]byte // of Begin: the disks that the epoch has at new hosts
}

// keep returns the message of a machine, by which the machine is found again.
func (w *world) keep(m *epoch.Machine) id {
	process, addr, s := m.State()
	k := w.messages.id(message{process, addr, s})
	if w.machines[k] == nil {
		w.machines[k] = m.Fork(now, false)
	}
	return k
}

// boot returns the host k with the disk of h, and a new process.
func (w *world) boot(k int, h host, list letters) host {
	life := h.life + 1
	machine := w.keep(epoch.New(fmt.Sprintf("%c%d", letter(k), life), addrOf(k)))
	return host{journal: h.journal, disk: h.disk, promise: h.promise, list: list, life: life, machine: machine}
}

func (w *world) tick(h *host, v view, when timing) outcome {
	t := tick{machine: h.machine, data: h.data(), view: v, disk: h.disk, list: h.list, least: h.promise, timing: when}
	if h.isMember {
		t.isMember = true
	} else {
		t.stored, t.shown = h.promise, h.shown
		if h.memory != 0 { // the process has forgotten its votes in the epoch that it has left
			t.least = max(t.least, w.epochOf(h.memory)+1)
		}
	}
	return remember(w.ticks, t, func() outcome { return w.tickMachine(t) })
}

func (w *world) tickMachine(t tick) outcome {
	m := w.machines[t.machine].Fork(now, t.isDue)
	for _, heard := range t.view {
		if heard != 0 {
			s := w.messages.all[heard]
			s.Number = 1
			m.Take(now, s.id, s.addr, &s.EpochState)
		}
	}
	l := epoch.Local{
		Data: w.entries.all[t.data].EpochData, Disk: nameOf(t.disk), Hosts: t.list.addrs(), Open: t.isMember,
		Least: int64(t.least), Stored: int64(t.stored), Shown: int64(t.shown),
	}
	if t.isMember { // it may always be ready for a ballot, because safety must not rest on a failure detector
		l.Role, l.IsLost, l.IsLive = epoch.Member, true, t.isLive
	}
	step := m.Tick(now, l)
	o := outcome{machine: w.keep(m), kind: step.Kind, epoch: int8(step.Epoch)}
	switch step.Kind {
	case epoch.Join:
		o.via = index(rune(step.Via.Addr[0]))
	case epoch.Begin:
		for disk, addr := range m.Moves() {
			o.moves[index(rune(addr[0]))] = disk[0]
		}
	}
	return o
}

// eachView lets the host k act on each view that it can have: of each other host nothing, its state, or a late message.
func (w *world) eachView(s state, k int, happens func(event, state)) {
	views := append(make([]view, 0, 32), view{})
	for from := range maxHosts {
		without := views
		for _, m := range [...]id{w.host(&s, from).machine, s.late[from][0], s.late[from][1]} {
			if m == 0 || from == k {
				continue
			}
			for _, v := range without {
				v[from] = m
				views = append(views, v)
			}
		}
	}
	h := w.host(&s, k)
	for _, v := range views {
		happens(event{hears, k, v}, w.run(s, k, h, v, timing{}))
		if w.slowEpochs && h.isMember {
			happens(event{hears, k, v}, w.run(s, k, h, v, timing{isLive: true}))
		}
		if w.messages.all[h.machine].Promised >= w.ballots {
			continue
		}
		after := w.run(s, k, h, v, timing{isDue: true})
		if w.messages.all[w.host(&after, k).machine].Promised <= w.ballots {
			happens(event{hears, k, v}, after)
		}
	}
}

// settle lets the machine of the host k notice that the host has become h.
func (w *world) settle(s state, k int, h host) state { return w.run(s, k, h, view{}, timing{}) }

// run carries out the steps of a machine until the machine waits.
func (w *world) run(s state, k int, h host, v view, when timing) state {
	for n := range maxTicks {
		before := h.machine
		o := w.tick(&h, v, when)
		when.isDue = false
		h.machine = o.machine
		switch {
		case o.kind == epoch.Wait, o.kind == epoch.Assemble:
			return w.put(s, k, h)
		case h.isMember: // each other step begins with leaving the epoch
			h.isMember, h.shown = false, 0
		case o.kind == epoch.Promise:
			wasPending := n == 0 && w.messages.all[before].sharesBallot(&w.messages.all[o.machine])
			isSlow := w.slowDisks && !wasPending
			if isSlow || h.isDetached {
				return w.put(s, k, h)
			}
			h.shown = 0
			if o.epoch > h.promise {
				h.promise, h.shown = o.epoch, o.epoch
			}
		case o.kind == epoch.Join:
			h.isMember, h.memory, h.shown = true, w.host(&s, o.via).memory, 0
		case o.kind == epoch.Begin:
			s = w.put(s, k, h) // the others may hear that this host is the source
			first := w.begin(h.data(), o)
			h.isMember, h.memory, h.shown = true, first, 0
			s.begunTwice = s.begunTwice || s.logs[o.epoch] != 0
			s.logs[o.epoch] = w.logs.id(log{first: first, last: first})
		}
	}
	panic(fmt.Sprintf("a machine never waits: %+v", w.messages.all[h.machine]))
}

// put replaces the host k. Its last message in a ballot may still arrive.
func (w *world) put(s state, k int, h host) state {
	before := w.host(&s, k)
	if h == before {
		return s
	}
	was, is := &w.messages.all[before.machine], &w.messages.all[h.machine]
	staysInBallot := was.id == is.id && was.sharesBallot(is)
	if was.Leader != "" && !staysInBallot {
		s.late[k] = [2]id{before.machine, s.late[k][0]}
	}
	s.hosts[k] = w.hosts.id(h)
	return s
}

// dropLateMessages forgets the late messages of the host k that nobody awaits.
func (w *world) dropLateMessages(s *state, k int) {
	var kept [2]id
	n := 0
	for _, m := range s.late[k] {
		if m != 0 && w.isAwaited(s, &w.messages.all[m]) {
			kept[n] = m
			n++
		}
	}
	s.late[k] = kept
}

// isAwaited reports whether the ballot of a message has a leader that has not chosen a source, or a source that has not
// heard of the choice.
func (w *world) isAwaited(s *state, late *message) bool {
	for k := range maxHosts {
		m := &w.messages.all[w.host(s, k).machine]
		decides := m.id == m.Leader || m.id == late.Source
		if decides && m.sharesBallot(late) && m.Source == "" {
			return true
		}
	}
	return false
}
