package sim

import (
	"slices"
	"time"

	"github.com/ha/doozerd/internal/ctl"
)

// In the drill "interrupted-change", the power of all hosts fails while the operator changes the members of a durable cluster.
// Nobody repeats the command. The next epoch completes the change or drops it, and each host whose disk is listed then must take writes.

const (
	changeCompleted = "the next epoch has the new list"
	changeDropped   = "the next epoch has the old list"
)

func interruptedChangeStages(d *epochs) []func() {
	d.calm = true
	f := &secondFault{epochs: d, probedAt: map[*host]time.Duration{}}
	return []func(){f.settle, f.cutPowerDuringChange, f.probe, f.checkProgress, d.endFaults, d.resumeWithAll}
}

func (f *secondFault) cutPowerDuringChange() {
	f.beginChange()
	f.awaitDiskList()
	wanted, all := f.hosts, slices.Concat(f.hosts, f.retired)
	f.changing, f.removing = false, nil
	for _, h := range all {
		h.list = h.process.attach // the operator has not changed any -a yet
	}
	before := epochOf(f.seen.rev)
	f.restart(f.allHosts())
	f.await("the change does not end", func() string {
		return unless(epochOf(f.seen.rev) > before && recordOf(f.tree).Next == nil, "the record is %q", recordOf(f.tree))
	})

	f.hosts = slices.DeleteFunc(slices.Clone(all), func(h *host) bool {
		return !slices.ContainsFunc(recordOf(f.tree).Current, func(d ctl.Disk) bool { return d.Addr == h.addr })
	})
	f.retired, f.survivors = except(all, f.hosts), f.hosts
	if slices.Equal(f.hosts, wanted) {
		f.w.trace(changeCompleted)
	} else {
		f.w.trace(changeDropped)
	}
}
