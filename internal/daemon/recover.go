package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/journal/recorder"
	"github.com/ha/doozerd/internal/localfile"
	"github.com/ha/doozerd/peer"
)

// checkRecover makes sure that the hosts compare their journals before they create a cluster. Only those of a list do.
func (o *Config) checkRecover() error {
	option := "-recover"
	if o.Journal != "" {
		option = "-journal"
		if o.Recover != "" && o.Recover != o.Journal {
			return errors.New("-journal: leave out -recover: doozerd also goes on with the data in the FILE of -journal")
		}
		o.Recover = o.Journal
	}
	switch {
	case o.Durable && o.Recover == "":
		return errors.New("-durable: give -journal FILE, too, on each host: writes wait for these files")
	case o.Recover == "" || len(o.Attach) == 0 && o.Boot == "":
		return nil
	case !o.listsItself():
		return fmt.Errorf("%s: give -a for each host of the cluster, this one (%s) included: they create the cluster together, from the newest of their journals. Here: -a %s", option, o.Name, strings.Join(append([]string{o.Name}, o.Attach...), " -a "))
	}
	return nil
}

// listsItself reports whether -l is among the addresses of -a.
func (o *Config) listsItself() bool {
	for _, addr := range o.Attach {
		if addr == o.Name {
			return true
		}
	}
	return false
}

// diskHosts returns the hosts whose disks count.
func (d *daemon) diskHosts() []string {
	if len(d.Attach) == 0 {
		return []string{d.addr}
	}
	return d.Attach
}

// openJournal opens the file of -recover, or the newest old part of the journal if there are only old ones. That may be so where a
// file cannot have two names.
func (d *daemon) openJournal() (*os.File, error) {
	file, err := localfile.ResolveExisting(d.Recover)
	if err != nil {
		return nil, fmt.Errorf("-recover: %w", err)
	}
	f, err := os.Open(file)
	if !errors.Is(err, fs.ErrNotExist) {
		return f, err
	}
	parts, err := recorder.Parts(file)
	if err != nil {
		return nil, fmt.Errorf("-recover: %w", err)
	}
	if len(parts) == 0 {
		return nil, errNoJournal
	}
	return os.Open(parts[len(parts)-1])
}

// isCurrent reports whether openJournal has opened the current part.
func (d *daemon) isCurrent(name string) bool {
	file, err := localfile.ResolveExisting(d.Recover)
	return err == nil && file == name
}

// isTornOnly reports whether a journal lacks only an end that was never stored.
func isTornOnly(damage error) bool {
	d := new(journal.DamageError)
	return damage == nil || errors.As(damage, &d) && d.Torn
}

var errNoJournal = errors.New("there is no journal")

// Before it reads a journal, a node waits until the file has not grown for quietTime, but no longer than maxQuietTime.
// doozer journal may still store the last changes of the node that ran here before.
const (
	quietTime    = 500 * time.Millisecond
	maxQuietTime = 5 * time.Second
)

func (d *daemon) awaitQuiet() {
	size, since := int64(-1), time.Now()
	for begin := since; time.Since(since) < quietTime && time.Since(begin) < maxQuietTime; <-time.After(quietTime / 10) {
		if info, err := os.Stat(d.Recover); err == nil && info.Size() != size {
			size, since = info.Size(), time.Now()
		}
	}
}

// readJournal reads the file of -recover. The result has no data if it is missing or empty.
func (d *daemon) readJournal() (*peer.Recovery, error) {
	d.awaitQuiet()
	disk, err := d.holdDisk()
	if err != nil {
		return nil, err
	}
	r, isWhole, err := d.readHeld()
	switch {
	case disk == nil:
	case err != nil || !isWhole:
		disk.Release()
	case r == nil:
		r = &peer.Recovery{Disk: disk}
	default:
		r.Disk = disk
	}
	return r, err
}

// holdDisk makes the journal store nothing until this node has found its cluster. The result is nil if the disk does not count.
func (d *daemon) holdDisk() (*diskmark.Held, error) {
	file, err := localfile.ResolveExisting(d.Recover)
	if err != nil { // readHeld says so
		return nil, nil
	}
	return diskmark.Hold(file, d.addr)
}

// readHeld reads the journal. It is not whole if something may be missing that was on the disk: then the disk does not count.
func (d *daemon) readHeld() (r *peer.Recovery, isWhole bool, err error) {
	f, err := d.openJournal()
	if errors.Is(err, errNoJournal) {
		d.log.Warn("there is no journal to recover from: if this host had one, look for its disk before you start other hosts", "file", d.Recover)
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	defer func() {
		if r == nil {
			f.Close()
		}
	}()
	if info, err := f.Stat(); err == nil && info.Size() == 0 {
		d.log.Warn("the journal to recover from is empty", "file", d.Recover)
		return nil, false, nil
	}
	state, err := journal.ReadState(f, journal.Latest)
	if err != nil {
		return nil, false, fmt.Errorf("%s: %w", d.Recover, err)
	}
	if state.Damage != nil {
		d.log.Warn("the end of the journal cannot be read, as after a crash: the state before it counts", "file", d.Recover, "rev", state.Rev, "cause", state.Damage)
	}
	r, err = peer.NewRecovery(peer.Journal{Cluster: state.Header.Cluster, Rev: state.Rev, Time: state.Time.UnixMilli(), LogIndex: state.LogIndex}, d.Cluster, time.Now(), state.Files())
	if err != nil {
		return nil, false, fmt.Errorf("%s: %w", d.Recover, err)
	}
	r.File = f
	d.log.Info("read the journal", "file", d.Recover, "data", &r.Journal)
	return r, d.isCurrent(f.Name()) && isTornOnly(state.Damage), nil
}
