package recorder

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"sync"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/sys/localfile"
	"github.com/ha/doozerd/store"
)

// tendInterval is the time between two looks at what is to be done besides storing changes, and between two reports to the server.
var tendInterval = time.Second

const (
	// positionInterval is the time after which the journal says up to which rev nothing has happened.
	positionInterval = time.Minute

	// cleanInterval is the longest time between two searches for segments that are too old.
	cleanInterval = time.Hour

	// stateRetry is the time after which a snapshot is taken again that could not be written.
	stateRetry = 10 * time.Minute

	// outpacedRetry is the same after errOutpaced.
	outpacedRetry = 5 * time.Second
)

var (
	// errJump means that the rev has jumped, so each file has a new one. The server has escaped from a lost majority.
	errJump = errors.New("the cluster has escaped from a lost majority")

	// errMarked means that the disk was marked for this cluster after the files for a new segment were read.
	errMarked = errors.New("the disk has just been marked for this cluster")

	// errMissed means that changes have left the history of the servers before they came.
	errMissed = errors.New("the servers' history does not reach back far enough")
)

// A phase says what the segment is to which the changes are written.
type phase int

const (
	// collecting: it is FILE.changes. There is no current segment that can go on. The changes wait there for a new one.
	collecting phase = iota

	// recording: it is the current segment, FILE, and this process has stored it. Only then is anything reported as stored.
	recording
)

// A segmentWriter records what one source has. Three goroutines share it: one writes each change that comes, another one stores them, and
// the third one takes a new snapshot when it is time for that.
type segmentWriter struct {
	*recorder
	source  Source
	near    *nodeSource // the source if it is in this process: then the goroutine that stores also takes the events; else nil
	cluster Description // of the source

	present fs.FileInfo      // of the file at the path when the segmentWriter began; nil if there was none
	former  string           // the name that the file gets when another one takes its place; "" if there is none to keep
	least   int64            // a new segment must have everything up to this rev before it takes the place of the file
	changed chan struct{}    // has an element if there may be changes to store
	hurry   chan struct{}    // has an element when somebody begins to wait for the disks
	stored  chan struct{}    // has an element if somebody waits for what was stored
	built   chan *newSegment // a new segment with its snapshot, or an error
	damaged chan damage      // what check has found

	// Used only by the goroutine that stores.
	phase      phase
	reported   int64       // see mayHaveReported; 0 once there is a current segment
	isBuilding bool        // a new segment is being made
	buildAfter time.Time   // no new segment is begun before
	isSmall    bool        // the volume may get full within the limits of the journal
	isSuspect  bool        // the current segment is damaged or was not compared, so a new one is due
	room       int64       // see measureRoom; 0 if it is unknown
	successor  *newSegment // takes the place of segment as soon as it can; or nil
	resumedAt  int64       // the rev of a segment that goes on, until the log says so
	cleaned    time.Time
	marked     *diskmark.File // the mark of the disk, unlocked between two looks; nil if there is none
	positioned time.Time

	mu      sync.Mutex // guards what follows
	segment *segment
	seen    int64  // everything up to this rev has come, and was written unless it was a pulse
	index   uint64 // log index of seen; 0 if it is unknown
	dirty   bool   // there are changes to store
	target  int64  // when seen reaches this, reached is closed
	reached chan struct{}
}

// open decides what to do with the journal that is there, and opens the segment in which the changes are written.
func (f *segmentWriter) open(ctx context.Context) error {
	f.removeTemporary()
	f.durable.Store(0)
	f.disk.Store(nil)
	var err error
	if f.present, err = localfile.Stat(f.File); err != nil {
		return err
	}
	if goesOn, err := f.goOn(); goesOn || err != nil {
		return err
	}
	loaded := f.Loaded()
	found, err := examine(f.File, loaded)
	if err != nil {
		return err
	}
	if found != nil && found == loaded && f.cluster.Snapshots == 0 { // without a snapshot, the node has built its tree from it
		f.compared = comparison{file: found.Info}
	}
	f.reported = f.mayHaveReported(found)
	end, err := f.adoptedEnd(found)
	switch {
	case err != nil:
		return err
	case end.Rev > 0:
		return f.withDisk(ctx, func(mark diskmark.Mark) error { return f.resume(found, end, mark) })
	case found != nil:
		f.replace(found)
	}
	f.seen = f.cluster.Rev
	if f.segment, err = createSegment(f.File+changesSuffix, f.header()); err != nil {
		return err
	}
	return f.segment.endState(journal.Record{Kind: journal.StateEnd, Rev: f.seen, Time: time.Now()})
}

// goOn goes on with the current segment that this process has written. It returns false if that is impossible.
func (f *segmentWriter) goOn() (bool, error) {
	p := f.current
	if p == nil {
		return false, nil
	}
	isInPlace, err := p.isInPlace()
	if err != nil {
		return false, err
	}
	f.current = nil
	if !f.mayGoOn(p.end) || !f.mayContinue(p.scope) || !isInPlace || p.goOn() != nil {
		p.close()
		return false, nil
	}
	if p.end.Cluster != f.cluster.Cluster { // the next power cut relies on records that nobody has read for long
		f.checked = time.Time{}
	}
	f.continueWith(p)
	return true, nil
}

// continueWith makes p, which the disk has, the segment to which the changes are written.
func (f *segmentWriter) continueWith(p *segment) {
	f.phase, f.segment, f.seen, f.index, f.resumedAt = recording, p, p.rev, p.logIndex, p.rev
	f.isSuspect = !f.isCompared()
	f.durable.Store(p.rev)
	f.noteWorks()
}

func (f *segmentWriter) header() journal.Record {
	return journal.Record{Cluster: f.cluster.Cluster, Name: f.cluster.Name, Scope: f.cluster.Scope, Time: time.Now()}
}

// mayGoOn reports whether the next changes of the cluster can follow a place.
func (f *segmentWriter) mayGoOn(end journal.Place) bool {
	isAdopted := end.Cluster == f.cluster.Cluster || f.spansEpochs(end) && f.cluster.line().Includes(end.Cluster, end.Change)
	return isAdopted && !f.missed
}

// replace decides under which name a segment is kept that cannot be continued, and logs the reason.
func (f *segmentWriter) replace(found *Found) {
	end := found.End
	f.former = fmt.Sprintf("%s.%d", f.File, end.Rev)
	switch ours := end.Cluster == f.cluster.Cluster; {
	case !found.IsWhole():
		f.warnf("%s: %v: the journal begins again", f.File, found.Damage)
	case f.cluster.IsMismatch:
		f.former = fmt.Sprintf("%s%s%d", f.File, corruptInfix, end.Rev)
		f.warnf("%s differs from the data of the cluster: the journal begins again, and the file is kept as %s", f.File, f.former)
	case ours && found.Header.Scope != f.cluster.Scope:
		f.logf("%s was written with other rights: the journal begins again", f.File)
	case ours && !f.missed:
		f.logf("%s was not compared with the data of the cluster: the journal begins again", f.File)
	case ours:
		f.warnf("the servers' history does not reach back to rev %d: the journal begins again, without the changes since", end.Rev)
	case f.isOfThisLine(found): // the next epoch: dropTails removes what it has not adopted
	case f.cluster.Origin.Includes(end.Cluster, end.Change):
		f.logf("the cluster %s has taken over all data of %s: the journal begins again", f.cluster.Cluster, end.Cluster)
	default:
		f.former = fmt.Sprintf("%s.%s-%d", f.File, localfile.PlainID(end.Cluster), end.Rev)
		f.warnf("WARNING: %s has data of another cluster, %s, which this one, %s, has not taken over. It is kept as %s", f.File, end.Cluster, f.cluster.Cluster, f.former)
		kept := f.former
		f.kept.Store(&kept)
		return
	}
	if end.Cluster == f.cluster.Cluster {
		f.least = end.Rev
	}
}

// run records until something fails or ctx ends.
func (f *segmentWriter) run(ctx context.Context) error {
	recording, stop := context.WithCancelCause(context.WithoutCancel(ctx))
	defer stop(nil)
	defer context.AfterFunc(ctx, func() {
		f.finish()
		stop(nil)
	})()
	f.wanted.Store(f.isAwaited) // clients wait for the beginning of an epoch
	var jobs sync.WaitGroup
	var storeErr error
	jobs.Go(func() {
		if storeErr = f.storeChanges(recording, &jobs); storeErr != nil {
			f.setProblem(storeErr.Error())
		}
		stop(storeErr)
	})
	jobs.Go(func() { f.reportStored(recording) })
	jobs.Go(func() { f.awaitSyncs(recording) })
	jobs.Go(func() {
		if err := f.watchScope(recording); err != nil {
			stop(err)
		}
	})
	watchErr := f.watch(recording)
	stop(watchErr)
	jobs.Wait()
	f.close()
	switch {
	case storeErr != nil:
		return storeErr
	case errors.Is(context.Cause(recording), errRescoped):
		return ignoreEnd(ctx, errRescoped)
	case errors.Is(watchErr, client.ErrTooLate), errors.Is(watchErr, store.ErrTooLate):
		f.missed = true
		if f.phase != collecting {
			return errMissed
		}
		return fmt.Errorf("there are more changes than the journal can follow: %w", watchErr)
	}
	return ignoreEnd(ctx, watchErr)
}

// close closes the files, and removes the temporary ones. The next attempt can go on with the current segment, unless that is doubtful.
func (f *segmentWriter) close() {
	f.closeMark()
	select {
	case f.successor = <-f.built:
	default:
	}
	f.successor.discard()
	if f.phase == recording && !f.segment.doubtful.Load() {
		f.current = f.segment
	} else {
		f.segment.close()
	}
	f.removeTemporary()
}

func (f *segmentWriter) removeTemporary() {
	for _, suffix := range []string{newSuffix, changesSuffix} {
		_ = os.Remove(f.File + suffix) // the next attempt overwrites it
	}
}

// watch writes each change that comes.
func (f *segmentWriter) watch(ctx context.Context) error {
	for ctx.Err() == nil {
		f.mu.Lock()
		next := f.seen + 1
		f.mu.Unlock()
		wanted := f.wanted.Load()
		for events, err := range f.source.Changes(ctx, next, wanted) {
			if err != nil {
				return err
			}
			if err := f.record(events); err != nil {
				return err
			}
			if f.wanted.Load() != wanted && !events[len(events)-1].More {
				break
			}
		}
		if ctx.Err() != nil {
			break // the last store takes the rest
		}
		if isDirty, err := f.takeNear(); err != nil { // the rest of a full backlog comes before more history
			return err
		} else if isDirty {
			f.signalChange()
		}
	}
	return ctx.Err()
}

// record records events, and lets the other goroutine store them.
func (f *segmentWriter) record(events []store.Event) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	wasDirty := f.dirty
	err := f.recordAll(events)
	if f.dirty && !wasDirty {
		f.signalChange()
	}
	return err
}

// recordAll records events. The caller holds f.mu.
func (f *segmentWriter) recordAll(events []store.Event) error {
	for i := range events {
		if err := f.recordOne(&events[i]); err != nil {
			if !errors.Is(err, errJump) {
				f.setProblem(err.Error())
			}
			return err
		}
	}
	if f.reached != nil && f.seen >= f.target {
		close(f.reached)
		f.reached = nil
	}
	return nil
}

// recordOne records an event. The caller holds f.mu.
func (f *segmentWriter) recordOne(ev *store.Event) error {
	epoch := ""
	if epochOf(ev.Rev) > epochOf(f.seen) {
		if epoch = f.epochBegunBy(ev); epoch == "" {
			return errJump
		}
	}
	if !store.IsPulse(ev.Path) {
		record := recordOf(ev)
		record.Cluster, record.Committed = epoch, f.newlyCommitted()
		if err := f.segment.write(record); err != nil {
			return err
		}
		f.dirty = true
	}
	if !ev.More { // a part of a transaction does not count
		f.seen, f.index = ev.Rev, ev.LogIndex
	}
	if f.index > 0 && f.segment.logIndex == 0 { // a pulse is the first change of which that is known
		f.dirty = true
	}
	return nil
}

// newlyCommitted returns the newest committed change that the segment has, or 0 if it already says so. The caller holds f.mu.
func (f *segmentWriter) newlyCommitted() int64 {
	if f.near == nil {
		return 0
	}
	rev := f.near.node.LastCommitted()
	if rev <= f.segment.committed || rev > f.seen {
		return 0
	}
	return rev
}

// noteCommitted records that the last changes are committed, because no further change may come to say that. It does not
// sync: a lower bound is enough.
func (f *segmentWriter) noteCommitted() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	position := f.position()
	position.Committed = f.newlyCommitted()
	if position.Committed == 0 || f.seen < f.segment.rev {
		return nil
	}
	if err := f.segment.write(position); err != nil {
		return err
	}
	return f.segment.w.Flush()
}

// writePosition writes up to where a segment has everything that has come, unless its last record says so. The caller holds f.mu.
func (f *segmentWriter) writePosition(p *segment) error {
	if f.seen < p.rev || f.seen == p.rev && f.index == p.logIndex {
		return nil
	}
	return p.write(f.position())
}

func (f *segmentWriter) position() journal.Record {
	return journal.Record{Kind: journal.Position, Rev: f.seen, Time: time.Now(), LogIndex: f.index}
}

// markDirty makes the other goroutine store the segment. The caller holds f.mu.
func (f *segmentWriter) markDirty() {
	if f.dirty {
		return
	}
	f.dirty = true
	f.signalChange()
}

func (f *segmentWriter) signalChange() {
	select {
	case f.changed <- struct{}{}:
	default: // it will store the segment anyway
	}
}

func recordOf(ev *store.Event) journal.Record {
	r := journal.RecordOf(ev)
	if r.Time.IsZero() { // the change comes from a journal or a snapshot without times
		r.Time = time.Now()
	}
	return r
}

// finish returns when everything has come that the cluster has decided up to now, but waits no longer than FinishPatience.
func (f *segmentWriter) finish() {
	ctx, cancel := context.WithTimeout(context.Background(), FinishPatience)
	defer cancel()
	rev, err := f.source.Rev(ctx)
	if err != nil {
		rev = math.MaxInt64 // something may still be on its way
	}
	f.mu.Lock()
	reached := make(chan struct{})
	if f.seen >= rev {
		close(reached)
	} else {
		f.target, f.reached = rev, reached
	}
	f.mu.Unlock()
	select {
	case <-reached:
	case <-ctx.Done():
	}
}
