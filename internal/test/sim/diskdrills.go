package sim

import (
	"slices"
	"time"

	"github.com/ha/doozerd/internal/ctl"
)

// These drills have the clients and disks of the drill "synced". Each arranges a sequence of faults that random ones hardly ever produce.

// loseDisk lets a bare majority of the disks store some writes. Then all processes end, and one of these disks loses its journal. Its host comes
// back with the hosts that have missed the writes. They are a majority, and must wait for the others, which come after the patience is over.
func (w *world) loseDisk() {
	d := w.synced
	d.arrange(func(hosts []string, majority int) {
		late, lost, behind := hosts[:majority-1], hosts[majority-1], hosts[majority:]
		d.stall(behind, true)
		before := d.stored()
		d.when(func() bool { return d.stored() > before && !d.has(behind[0], w.check.current) }, func() {
			d.kill(hosts)
			d.stall(behind, false)
			d.erase(lost, d.r.IntN(2) == 0)
			d.start(hosts[majority-1:])
			w.after(assemblyPatience*3/2, func() {
				d.start(late)
				d.left = 0
			})
		})
	})
}

// wakeOldMember lets a minority of the hosts hang with writes that only their own disks have. The others are restarted, and go on without these
// writes. Then the minority wakes up, and the journals of the others follow it. It must not call the writes stored.
func (w *world) wakeOldMember() {
	d := w.synced
	d.arrange(func(hosts []string, majority int) {
		restarted, hanging := hosts[:majority], hosts[majority:]
		d.stall(restarted, true)
		old, before := w.at[hanging[0]], w.at[hanging[0]].tree().Rev()
		d.when(func() bool { return d.journals[old.addr].tree.Rev() > before }, func() {
			for _, addr := range hanging {
				w.at[addr].pause()
			}
			d.kill(restarted)
			d.start(restarted)
			d.when(func() bool { return d.haveJoined(restarted) }, func() {
				d.stall(restarted, false)
				old.paused = false // the journals reach it before the messages that have waited
				d.syncAt(old)
				for _, addr := range hosts {
					d.follow(addr, old)
				}
				old.pause()
				for _, addr := range hanging {
					w.at[addr].resume()
				}
				d.left = 0
			})
		})
	})
}

// resetClocks lets two majorities go on from the same data, one after the other. They share one host, whose journal gets nothing of the first
// cluster. The clocks of the second majority are reset, so only the mark on that disk tells which revs the first one has used. In the end all
// hosts are restarted, and must go on from the second cluster.
func (w *world) resetClocks() {
	d := w.synced
	d.arrange(func(hosts []string, majority int) {
		first, second := hosts[:majority], hosts[majority-1:]
		d.kill(hosts)
		d.stall(second, true)
		d.start(first)
		d.when(func() bool { return d.haveJoined(first) && d.has(first[0], w.at[first[0]].history) }, func() {
			d.kill(first)
			d.stall(second, false)
			d.stall(hosts[:majority-1], true)
			d.clocksReset = true
			d.start(second)
			d.when(func() bool { return d.haveJoined(second) && d.stored() > 0 }, func() {
				d.kill(second)
				d.stall(hosts, false)
				d.start(hosts)
				d.left = 0
			})
		})
	})
}

// arrange calls drill as soon as all disks have the list of disks, and a write was called stored. drill gets the hosts in a random order, and
// how many of them are a majority.
func (d *synced) arrange(drill func(hosts []string, majority int)) {
	d.begin()
	d.when(func() bool { return d.stored() > 0 && !slices.ContainsFunc(d.w.hostList, d.lacksList) }, func() {
		hosts := d.shuffledHosts()
		drill(hosts, len(hosts)/2+1)
	})
}

// lacksList reports whether the journal of a host has no list of disks that counts. A cluster that goes on from it waits for all disks once.
func (d *synced) lacksList(addr string) bool {
	j := d.journals[addr]
	if j == nil {
		return true
	}
	body, _, _ := j.tree.Get(ctl.DisksPath)
	return len(ctl.ParseDisks(string(body)).Current) == 0
}

// when causes a fault as soon as a condition holds.
func (d *synced) when(holds func() bool, fault func()) {
	d.w.when(10*time.Millisecond, holds, func() {
		d.w.lastFault = d.w.now
		fault()
	})
}

// stored returns the last rev of the newest cluster that was called stored.
func (d *synced) stored() int64 { return d.until[d.w.check.current] }

func (d *synced) haveJoined(hosts []string) bool {
	return !slices.ContainsFunc(hosts, func(addr string) bool { return d.w.at[addr].dead || !d.w.at[addr].joined() })
}

// stall makes the journals of some hosts stand still, or lets them go on.
func (d *synced) stall(hosts []string, stalled bool) {
	for _, addr := range hosts {
		d.stopped[addr] = stalled
	}
}

func (d *synced) kill(hosts []string) {
	for _, addr := range hosts {
		d.w.at[addr].kill()
	}
}

func (d *synced) start(hosts []string) {
	for _, addr := range hosts {
		d.w.startListed(addr)
	}
}
