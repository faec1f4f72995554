package sim

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	format "github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// This file has the disks of the drill "epochs". It stands in for the file system, the recorder and the loader. The nodes
// decide what the marks say, and a recovery reads the journal in its real format.

// A disk has what was synced.
type disk struct {
	mark         diskmark.Mark
	journal      *segment      // or nil
	syncTime     time.Duration // at most
	stalledUntil time.Duration
	fullUntil    time.Duration // the journal cannot grow, but the mark can change
}

// A segment is a snapshot and the changes since. It never changes.
type segment struct {
	cluster   string
	state     *store.Snapshot
	past      store.UndoLog
	events    []store.Event
	tree      *store.Snapshot // after them
	isDamaged bool
}

func (d *epochs) newDisk() *disk {
	return &disk{syncTime: pick(d.r, time.Millisecond, 10*time.Millisecond, 10*time.Millisecond, 150*time.Millisecond)}
}

// damage makes all after the snapshot unreadable.
func (k *disk) damage() {
	if j := k.journal; j != nil {
		k.journal = &segment{cluster: j.cluster, state: j.state, past: j.past, tree: j.state, isDamaged: true}
	}
}

func (k *disk) isIntact() bool { return k.journal != nil && !k.journal.isDamaged }

func (k *disk) isIn(list []ctl.Disk) bool {
	return k.isIntact() && slices.ContainsFunc(list, func(d ctl.Disk) bool { return d.ID == k.mark.ID })
}

// A process is a node with its disk. It implements [peer.Storage].
type process struct {
	*node
	drill   *epochs
	host    *host
	disk    *disk
	hasDisk bool

	jobs       []func() // that wait for the disk
	isHeld     bool     // the recorder stores nothing
	isSyncing  bool
	reportedAt time.Duration
	unread     chan peer.JournalResult // of the last read for an assembly

	// For the ledger.
	logs           map[int64]*epochLog // by epoch
	loaded         *segment
	loadedFor      int64
	shown, checked int64
}

// onDisk does work after the time of a sync, unless the process is dead by then.
func (p *process) onDisk(work func()) {
	if p.jobs = append(p.jobs, work); len(p.jobs) == 1 {
		p.planJob()
	}
}

func (p *process) planJob() { p.w.after(between(p.drill.r, 0, p.disk.syncTime), p.doJob) }

func (p *process) doJob() {
	switch {
	case p.dead:
	case p.paused || p.w.now < p.disk.stalledUntil:
		p.w.after(lookEvery, p.doJob)
	default:
		p.turn(p.jobs[0])
		if p.jobs = p.jobs[1:]; len(p.jobs) > 0 {
			p.planJob()
		}
	}
}

func (p *process) afterTurn() {
	p.drill.observe(p)
	if len(p.unread) > 0 && p.core != nil { // the loop of a real node does this
		p.unread, p.isHeld = nil, false
	}
	if p.hasDisk {
		p.record()
	}
}

// record begins to store what the node has applied. It reports that after the sync, and once a second.
func (p *process) record() {
	if p.isSyncing || p.isHeld || !p.joined() || p.w.now < p.disk.fullUntil {
		return
	}
	j, cluster := p.disk.journal, p.core.Cluster()
	rev := p.logs[epochOf(p.applied)].lastChange(p.applied).Rev
	isCurrent := p.disk.isIntact() && j.cluster == cluster && j.tree.Rev() >= rev
	switch {
	case isCurrent && p.w.now-p.reportedAt < time.Second:
		return
	case epochOf(p.applied) < epochOf(p.disk.mark.Least):
		return
	case !isCurrent:
		j = p.nextSegment()
	}
	stored := max(p.applied, j.tree.Rev()) // pulses count without a sync
	p.isSyncing = true
	p.onDisk(func() {
		if p.isSyncing = false; !p.isHeld && epochOf(stored) >= epochOf(p.disk.mark.Least) {
			p.publish(j)
			p.report(stored)
		}
	})
}

// nextSegment continues the journal. It begins a new one for a new epoch, after a gap, and now and then.
func (p *process) nextSegment() *segment {
	applied, tree := p.stepper.Store(), p.tree()
	if j := p.disk.journal; p.disk.isIntact() && j.cluster == p.core.Cluster() && p.drill.r.IntN(100) > 0 {
		if events, _, err := applied.OwnEvents(everything, j.tree.Rev()+1, tree.Rev(), math.MaxInt); err == nil {
			next := *j
			next.events, next.tree = append(j.events, withoutPulses(events)...), tree
			return &next
		}
	}
	return &segment{cluster: p.core.Cluster(), state: tree, tree: tree, past: applied.UndoLog(tree.Rev(), store.MaxUndoChanges, store.MaxUndoBytes)}
}

func (p *process) publish(j *segment) {
	k := p.disk
	if !k.isIntact() && k.mark.ID != "" {
		k.mark.ID = p.drill.newID()
	}
	if k.journal == nil || k.journal.cluster != j.cluster {
		p.w.trace("the disk of %v has the beginning of %s", p.host, j.cluster)
		p.drill.reach(epochStored, p.host)
	}
	k.journal = j
}

func (p *process) report(stored int64) {
	p.reportedAt = p.w.now
	r := codec.JournalReport{Name: p.addr, Stored: stored}
	if m := p.disk.mark; m.Host != "" && stored >= m.Least && epochOf(stored) == epochOf(m.Least) {
		r.Host, r.Hosts, r.Disk, r.Cluster = m.Host, m.Hosts, m.ID, p.disk.journal.cluster
	}
	if p.joined() {
		p.core.NoteJournal(r)
	}
}

var (
	errLocked  = errors.New("the mark is locked")
	errDamaged = errors.New("the journal is damaged")
)

func (p *process) ReadMark() (diskmark.Mark, error) { return p.disk.mark, nil }

func (p *process) UpdateMark(change func(diskmark.Mark) diskmark.Mark) (diskmark.Mark, error) {
	if p.isHeld && p.core == nil { // otherwise, it waits for the release
		return diskmark.Mark{}, errLocked
	}
	if m := change(p.disk.mark); m != p.disk.mark {
		p.w.trace("the mark of %v is %+v", p.host, m)
		p.disk.mark, p.reportedAt = m, 0
	}
	return p.disk.mark, nil
}

func (p *process) Hold(least int64) (peer.HeldJournal, error) {
	p.isHeld, p.unread = true, nil
	held := peer.HeldJournal{Mark: p.disk.mark}
	if held.Mark.ID != "" && least > held.Mark.Least {
		p.w.trace("%s promises epoch %d", p.id, epochOf(least))
		p.disk.mark.Least = least
		p.drill.notePromise(p.host)
		p.drill.reach(promiseStored, p.host)
	}
	if j := p.disk.journal; j != nil {
		held.Cluster, held.Rev = j.cluster, j.tree.Rev()
		held.Origin, held.Quorum = bodyOf(j.tree, ctl.OriginPath), bodyOf(j.tree, ctl.QuorumPath)
		if j.isDamaged {
			held.Damage = errDamaged
		}
	}
	return held, nil
}

func (p *process) Load(first int64, similar *store.Snapshot) (b *store.Builder, err error) {
	p.loaded, p.loadedFor = p.disk.journal, first
	state, err := p.loaded.read()
	if err == nil {
		b, err = state.Builder(similar, p.w.plan.history, store.MaxUndoBytes)
	}
	if err == nil {
		err = b.Jump(first)
	}
	if err != nil {
		p.w.fail("%s cannot load its journal: %v", p.id, err)
	}
	return b, err
}

func (p *process) Release() { p.isHeld = false }

// Least implements peer.Disk, for an assembly.
func (p *process) Least() int64 { return p.disk.mark.Least }

// Raise implements peer.Disk.
func (p *process) Raise(least int64) error {
	p.disk.mark.Least = max(p.disk.mark.Least, least)
	return nil
}

// readForAssembly reads the journal for a recovery without epochs.
func (p *process) readForAssembly() <-chan peer.JournalResult {
	result := make(chan peer.JournalResult, 1)
	p.onDisk(func() {
		j := p.disk.journal
		if j == nil {
			result <- peer.JournalResult{}
			return
		}
		r := p.recoveryOf(&journal{cluster: j.cluster, tree: j.tree, time: beginning}, beginning.Add(p.w.now))
		if r != nil && !j.isDamaged && p.disk.mark.Host == p.addr {
			r.Disk, p.isHeld, p.unread = p, true, result
		}
		result <- peer.JournalResult{Recovery: r}
	})
	return result
}

// read encodes the segment, and decodes it as a recovery does.
func (j *segment) read() (*format.State, error) {
	var records []format.Record
	for _, e := range withoutPulses(slices.Collect(j.state.Files(0))) {
		records = append(records, format.FileOf(&e))
	}
	if j.state.HasLevel3() {
		keys, _ := format.KeyHistoryEvent(j.state, 0) // a run has less than one part
		records = append(records, format.FileOf(&keys))
	}
	records = append(records, format.Record{Kind: format.StateEnd, Rev: j.state.Rev(), Body: format.EncodeUndoLog(j.past), Time: beginning})
	for _, e := range j.events {
		records = append(records, format.RecordOf(&e))
	}
	records = append(records, format.Record{Kind: format.Position, Rev: j.tree.Rev(), Time: beginning})

	var file bytes.Buffer
	w, err := format.NewWriterFor(&file, format.Record{Cluster: j.cluster, Name: clusterID, Time: beginning}, true)
	for k := 0; err == nil && k < len(records); k++ {
		err = w.Write(records[k])
	}
	if err != nil {
		return nil, err
	}
	if err := w.Flush(); err != nil {
		return nil, err
	}
	state, err := format.ReadState(bytes.NewReader(file.Bytes()), format.Latest)
	if err != nil {
		return nil, err
	}
	return state, state.Damage
}
