package peer

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/bootstrap"
	"github.com/ha/doozerd/peer/internal/core"
	"github.com/ha/doozerd/peer/internal/recovery"
	"github.com/ha/doozerd/peer/link"
)

// assembling is the stage of a node whose own address is in its list: the processes of the list join a cluster, or found
// one together. The assembly says how.
type assembling struct {
	withoutCluster
	assembly *bootstrap.Assembly
	hosts    []string           // to dial, whatever the list is later
	dialled  []string           // the list of the assembly when it was last dialled
	outcome  *bootstrap.Outcome // nil as long as there is none

	recovery *Recovery            // the data of this host; nil if it has none, or before it was read
	read     <-chan JournalResult // the result of reading it; nil before that begins
	hasRead  bool
	unusable error         // why the journal could not be read, or nil
	memory   *Recovery     // what this process has in memory, while the journal is read, too
	votes    *missingVotes // what is to be added to the journal; nil if that is nothing
	storing  *storing      // what the disk of this host is to store; nil if that is nothing
}

// assemble begins to assemble with the processes at some addresses.
func assemble(e *nodeState, addrs []string) (stage, error) {
	left := ""
	if e.former != nil {
		left = e.former.Cluster()
	}
	var others []string
	if !slices.Contains(e.config.Attach, e.config.Addr) { // a survivor's own list may be old; the restarted hosts have the present one
		others = e.config.Attach
	}
	a, err := bootstrap.NewAssembly(bootstrap.AssemblyConfig{
		ID: e.config.ID, Addr: e.config.Addr, Addrs: addrs, Others: others, Patience: e.config.Patience, Durable: e.config.Durable,
		Recover: e.surroundings.ReadJournal != nil, Left: left, NewCluster: e.surroundings.NewID, Logger: e.log,
	})
	if err != nil {
		return nil, err
	}
	if e.former != nil { // the assembly may be over before their links are open again
		for _, p := range e.former.Regroup().AnsweringHosts() {
			if !slices.Contains(addrs, p.Addr) {
				a.Met(p.Addr, p.ID, "")
			}
		}
	}
	e.redial(addrs)
	return &assembling{withoutCluster: withoutCluster{e}, assembly: a, hosts: slices.Concat(addrs, others)}, nil
}

// resume continues after the outcome could not be reached. The assembly remembers what this node has promised and accepted.
func (s *assembling) resume() stage {
	if o := s.outcome; o != nil {
		if addr := s.router.addrs[o.Via]; addr != "" { // the assembly may ask it once more
			s.router.markActive(link.Remote{ID: o.Via, Addr: addr})
		}
		s.giveUpInbound(o.Via)
	}
	s.outcome, s.recovery, s.read, s.memory, s.votes, s.storing = nil, nil, nil, nil, nil, nil
	s.hasRead = false
	s.assembly.Resume()
	s.repeatInbound()
	s.redial(s.assembly.Addrs())
	s.dialled = nil // the next tick also dials processes that are not in the list
	return s
}

// repeatInbound tells the resumed assembly of the members whose links to this node are still open. An assembly that does not know of them
// would found a second cluster.
func (s *assembling) repeatInbound() {
	for _, addr := range slices.Sorted(maps.Keys(s.inboundMembers)) {
		if h := s.inboundMembers[addr]; !h.isGivenUp {
			s.inbound(h.Remote)
		}
	}
}

func (s *assembling) next() (stage, error) {
	if s.outcome == nil {
		return nil, nil
	}
	s.releaseData()
	defer s.discardData()
	if f := s.outcome.Found; f != nil {
		return s.found(*f)
	}
	if s.former != nil && s.outcome.Cluster == s.former.Cluster() {
		return nil, s.endFormer()
	}
	via := s.outcome.Via
	member := link.Remote{ID: via, Addr: s.router.addrs[via], Cluster: s.outcome.Cluster}
	return joinCluster(s.nodeState, member, s.resume)
}

// releaseData lets the journal continue.
func (s *assembling) releaseData() {
	s.release(s.recovery)
	s.release(s.memory)
	if s.read != nil {
		s.unread = append(s.unread, s.read)
		s.read = nil
	}
}

// discardData frees the data that this host has offered. The next stage keeps this one, in order to resume it, and then the
// data is read again.
func (s *assembling) discardData() {
	core.Discard(s.recovery)
	core.Discard(s.memory)
	s.votes = nil
}

// endFormer ends this node, because the cluster that it has left goes on, and has newer data. The members count this process as ended, and
// may have its votes, so only a process with another id can join them.
func (s *assembling) endFormer() error {
	if done := s.interim.onLeft; done != nil { // it was asked to stop anyway
		s.interim.onLeft = nil
		done()
		return nil
	}
	return ErrGoesOn
}

// found begins to run as one of the first voters of a cluster.
func (s *assembling) found(f codec.Founding) (stage, error) {
	for _, v := range f.Voters {
		s.router.setAddr(link.Remote{ID: v.ID, Addr: v.Addr})
	}
	if f.Source == "" {
		return foundCluster(s.nodeState, f)
	}
	core, err := recoverCore(s.config, f, s.recovery, s.outcome.Via)
	if err != nil {
		return nil, err
	}
	return newRunning(s.nodeState, core, s.resume), nil
}

// tick also dials the processes that have sent something and are not in the list. If they have another list, they have
// to be told. So have processes on all hosts of a lost cluster, that this node has its data.
func (s *assembling) tick(now time.Duration) {
	if addrs := s.assembly.Addrs(); s.router.changed || !slices.Equal(addrs, s.dialled) {
		with := s.router.unregistered()
		hosts := slices.Concat(addrs, s.hosts)
		if s.former != nil {
			hosts = append(hosts, s.former.Regroup().OtherHosts()...)
		}
		if s.dialled != nil && !slices.Equal(addrs, s.dialled) { // the processes at new addresses say who they are only when a link is opened
			s.dial(s.dialled)
		}
		s.dial(hosts, with...)
		s.dialled = addrs
		for _, v := range s.assembly.Present() {
			with = append(with, link.Peer{ID: v.ID, Addr: v.Addr})
		}
		s.router.keepOnly(with)
	}
	s.tickHeld()
	s.lastStatus.Store(s.statusBetween())
	s.readJournal()
	s.addVotes()
	s.storeFirst()
	s.assembly.Tick(now)
}

// statusBetween returns the status after a cluster was lost, and before the next one. This node hears nothing of the lost one any more.
func (s *assembling) statusBetween() *clusterstatus.Status {
	step := cmp.Or(s.assembly.Remedy(ctl.Printable), "if this lasts, the log of this node says what it waits for")
	if s.unusable != nil {
		step = fmt.Sprintf("the journal of this host cannot be used (%s): %s, and restart doozerd",
			ctl.Printable(s.unusable.Error()), journalRemedy(s.unusable))
		for _, addr := range s.assembly.Missing() {
			step += "; no answer from " + ctl.Printable(addr)
		}
	}
	const text = "nothing can be written until the hosts have created the next cluster, which goes on with the newest data"
	return s.statusWithout(text, step)
}

// statusWithout returns the status of a node that has left its cluster, with one problem.
func (e *nodeState) statusWithout(text, step string) *clusterstatus.Status {
	status := *e.lastStatus.Load()
	status.Members = slices.Clone(status.Members)
	for k := range status.Members {
		if m := &status.Members[k]; !m.Self {
			m.Known, m.RoundTrip = false, 0
		}
	}
	status.Trouble, status.Problems, status.Gone, status.Advice, status.Journals = nil, nil, nil, []string{}, nil
	status.WarningKinds = nil
	status.Add(clusterstatus.Problem{Text: text, Urgent: true, Steps: []clusterstatus.Step{{Text: step}}})
	return &status
}

// readJournal reads the journal of this host when the assembly needs it. A process that has the data of a lost cluster in memory reads it,
// too: it may have followed another member, and be newer.
func (s *assembling) readJournal() {
	isAsked := s.isUnread() && s.epochs.machine.HearsRecord()
	if !s.assembly.NeedsJournal() && !isAsked {
		return
	}
	if s.read == nil {
		s.read = s.prepareData()
	}
	select {
	case done := <-s.read:
		if r := done.Recovery; r != nil && r.Journal.Memory {
			s.former.KeepTail(r)
			if s.surroundings.ReadJournal != nil {
				s.memory, s.read = r, s.surroundings.ReadJournal()
				return
			}
		}
		if s.memory != nil {
			done = JournalResult{Recovery: s.withDisk(s.memory, done)}
			s.memory = nil
		}
		s.takeJournal(done)
		s.read = nil
	default:
	}
}

func (s *assembling) takeJournal(done JournalResult) {
	if s.recovery != done.Recovery {
		s.release(s.recovery) // of an earlier look
	}
	s.recovery, s.hasRead, s.epochs.stepAt = done.Recovery, true, 0
	s.unusable = done.Err
	s.assembly.SetSuccessors(nil)
	switch {
	case done.Err != nil:
		s.log.Error("the journal of this host cannot be used", "cause", done.Err, "remedy", journalRemedy(done.Err)+", and restart doozerd")
		s.assembly.SetJournal(codec.Journal{Damaged: true})
	case done.Recovery == nil:
		s.assembly.SetJournal(codec.Journal{})
	default:
		j := done.Recovery.Journal
		j.LacksVotes = !j.Memory && j.Known == 0
		if d := done.Recovery.Disk; d != nil {
			j.Least, j.Counts = d.Least(), true
		}
		if !j.Memory && !j.Backup && !s.config.Durable { // a durable voter serves only with a quorum of the disks
			s.assembly.SetSuccessors(core.SuccessorsOf(done.Recovery, s.config.Addr))
		}
		s.assembly.SetJournal(j)
	}
}

// withDisk returns the newer one of the data in memory and that in the journal.
func (s *assembling) withDisk(memory *Recovery, done JournalResult) *Recovery {
	disk := done.Recovery
	switch {
	case done.Err != nil || disk == nil || !disk.Journal.HasData():
		if memory.Journal.Disks != "" || done.Err != nil {
			s.log.Warn("the disk of this host does not count when the next cluster is created", "cause", done.Err)
		}
		s.release(disk)
	case recovery.IsNewer(&memory.Journal, &disk.Journal):
		memory.Disk, disk.Disk = disk.Disk, nil
		s.release(disk)
	case recovery.IsNewer(&disk.Journal, &memory.Journal):
		return disk
	default:
		s.log.Error("the journal of this host belongs to another cluster", "has", &disk.Journal, "memory", &memory.Journal)
		s.release(disk)
	}
	return memory
}

// A storing is a rev below which the disk of this host is to take no data any more.
type storing struct {
	first int64
	done  chan error
}

// storeFirst stores what the assembly wants to have on the disk. The loop does not wait for that.
func (s *assembling) storeFirst() {
	hasDisk := s.recovery != nil && s.recovery.Disk != nil
	if first := s.assembly.FirstToStore(); s.storing == nil && first > 0 && hasDisk {
		job, disk := &storing{first, make(chan error, 1)}, s.recovery.Disk
		s.storing = job
		s.run(func() { job.done <- disk.Raise(first) })
	}
	if s.storing == nil {
		return
	}
	select {
	case err := <-s.storing.done:
		if err != nil {
			s.log.Error("the disk of this host does not count when the next cluster is created", "cause", err)
		}
		s.assembly.StoredFirst(s.storing.first, err == nil)
		s.storing = nil
	default:
	}
}

func (s *assembling) met(addr string, other link.Remote) {
	other.Addr = addr
	s.router.setAddr(other)
	s.router.markActive(other) // so that the assembly can ask it, also if it is not in the list, or not in a later one
	s.assembly.Met(addr, other.ID, other.Cluster)
}

func (s *assembling) inbound(from link.Remote) {
	if from.Cluster != "" {
		s.router.setAddr(from)
		s.router.markActive(from) // so that the assembly can ask it
		s.assembly.Inbound(from.Addr, from.ID, from.Cluster)
	}
}

func (s *assembling) unreachable(addr string, err error) {
	var r *link.Refusal
	switch {
	case errors.Is(err, link.ErrNobody):
		s.assembly.Refused(addr)
	case errors.Is(err, link.ErrSelf):
		s.assembly.DialledSelf(addr)
	case errors.As(err, &r) && (r.Other.ID != "" || !errors.Is(err, link.ErrProtocol)):
		s.assembly.RefusedBy(addr, r.Member, err)
	default:
		s.assembly.Failed(addr, err)
	}
}

// refused handles a process that dialled this one and did not prove that it may. A member of a cluster of another name
// does not matter: this node could not join it, and it may only be looking for a member that was at this address.
func (s *assembling) refused(r *link.Refusal) {
	if !r.Proven && !errors.Is(r, link.ErrName) && !errors.Is(r, link.ErrSelf) {
		s.assembly.InboundRefused(r.Other.Addr, r.Member, r)
	}
}

func (s *assembling) receive(from link.Remote, r codec.Received) {
	s.router.markActive(from)
	for _, note := range r.Notes {
		switch {
		case note.Kind == codec.VotesOf && s.former != nil:
			s.former.Take(note)
		case note.Kind == codec.VotesOf:
			s.takeVotes(&note)
		}
		s.assembly.Take(note)
	}
}

// flush takes the outcome last, because the notes before it tell the others.
func (s *assembling) flush() {
	for _, note := range s.assembly.Ready() {
		s.router.note(note)
	}
	if s.former != nil {
		for _, note := range s.former.Ready().Notes {
			s.router.note(note)
		}
	}
	s.outcome = s.assembly.Result()
}
