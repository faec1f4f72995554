package faults

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"
	"unsafe"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// A disk has a file system of its own. After a power cut, it has what was stored, and nothing that was only in memory. It can fail, be
// full, and stall. Its image is on a tmpfs, which gives it room as needed.
type disk struct {
	dir       string // where it is mounted
	isSlow    bool   // see [Spec.SlowDisks]
	hasFailed bool   // since the last power cut, which may then take what was stored
}

func (d *disk) room() string   { return d.dir + ".room" }
func (d *disk) image() string  { return filepath.Join(d.room(), "image") }
func (d *disk) filler() string { return filepath.Join(d.dir, "filler") }

// smallDisk is the only size at which a disk can fail and keep its file system: format gives all its metadata room.
const smallDisk = 24 << 20

// format makes the file system, and mounts it.
func (d *disk) format(size int64) error {
	if err := os.Mkdir(d.room(), 0o700); err != nil {
		return err
	}
	if err := run("mount", "-t", "tmpfs", "-o", fmt.Sprint("size=", size+16<<20), "tmpfs", d.room()); err != nil {
		return err
	}
	if d.isSlow {
		return d.formatSlow()
	}
	image, err := os.OpenFile(d.image(), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer image.Close()
	if err := image.Truncate(size); err != nil {
		return err
	}
	if err := run("mkfs.ext4", "-q", "-F", "-b", "4096", "-N", "1024", "-J", "size=4", "-E", "lazy_itable_init=0,lazy_journal_init=0,nodiscard", d.image()); err != nil {
		return err
	}
	head := make([]byte, 1105*4096) // the metadata
	if _, err := image.ReadAt(head, 0); err != nil {
		return err
	}
	if _, err := image.WriteAt(head, 0); err != nil {
		return err
	}
	return d.mount()
}

func run(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %v: %w: %s", name, args, err, bytes.TrimSpace(out))
	}
	return nil
}

// mount mounts the disk. What its file system does not use needs no room, so that it can fail again.
func (d *disk) mount() error {
	if d.isSlow {
		return d.mountSlow()
	}
	if err := run("mount", "-o", "loop,discard", d.image(), d.dir); err != nil {
		return err
	}
	if err := os.Remove(d.filler()); err != nil && !errors.Is(err, fs.ErrNotExist) { // a power cut has brought it back
		return err
	}
	return run("fstrim", d.dir)
}

// cutPower makes the file system forget what it has not stored yet. Unmount it when no process uses it any more.
func (d *disk) cutPower() error {
	const (
		shutdown   = 0x8004587d // EXT4_IOC_SHUTDOWN
		noLogFlush = 2
	)
	dir, err := os.Open(d.dir)
	if err != nil {
		return err
	}
	defer dir.Close()
	flags := uint32(noLogFlush)
	if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, dir.Fd(), shutdown, uintptr(unsafe.Pointer(&flags))); errno != 0 {
		return fmt.Errorf("shutdown of %s: %w", d.dir, errno)
	}
	return nil
}

// unmount tries again while the disk is busy: a process that this one is starting has its open files for a moment.
func (d *disk) unmount() error {
	ctx, cancel := context.WithTimeout(context.Background(), e2e.Patience)
	defer cancel()
	for {
		err := run("umount", d.dir)
		if err == nil || !Pause(ctx, pollInterval) {
			return err
		}
	}
}

func (d *disk) close() {
	_ = run("umount", "--lazy", d.dir) // it may not be mounted
	if d.isSlow {
		_ = run("umount", "--lazy", d.slowDir())
	}
	_ = run("umount", "--lazy", d.room())
}

// freeze lets all writes wait until thaw.
func (d *disk) freeze() error { return run("fsfreeze", "-f", d.dir) }
func (d *disk) thaw() error   { return run("fsfreeze", "-u", d.dir) }

// syncDisks makes the disks of some hosts store what this program has done to the journals.
func (s *Site) syncDisks(hosts ...int) error {
	for _, n := range hosts {
		if d := s.hosts[n].disk; d != nil {
			if err := run("sync", "-f", d.dir); err != nil {
				return err
			}
		}
	}
	return nil
}

// CutPower makes the disks of some hosts lose what they have not stored, and kills their processes. Then each journal must have
// what its host has called stored.
func (s *Site) CutPower(hosts ...int) error {
	stored := make([]int64, len(s.hosts))
	if s.Storage == Journal {
		ctx, cancel := context.WithTimeout(s.ctx, requestTimeout)
		defer cancel()
		stored, _ = s.stored(ctx, hosts) // a host that does not answer has promised nothing
	}
	s.suffer(crashed, hosts...)
	err := s.eachDisk(hosts, (*disk).cutPower)
	s.Kill(hosts...)
	if err := errors.Join(err, s.eachDisk(hosts, (*disk).unmount), s.eachDisk(hosts, (*disk).mount)); err != nil {
		return err
	}
	for _, n := range hosts {
		if d := s.hosts[n].disk; d != nil && d.hasFailed {
			d.hasFailed = false
		} else if err := s.checkJournal(n, stored[n]); err != nil {
			return err
		}
	}
	return nil
}

func (s *Site) eachDisk(hosts []int, do func(*disk) error) (err error) {
	for _, n := range hosts {
		if d := s.hosts[n].disk; d != nil {
			err = errors.Join(err, do(d))
		}
	}
	return err
}

// checkJournal checks that the journal of a host has each write up to a rev. Other revs may be pulses, which it leaves out.
func (s *Site) checkJournal(n int, stored int64) error {
	s.mu.Lock()
	revs := slices.DeleteFunc(slices.Clone(s.writes.revs), func(rev int64) bool { return rev > stored })
	s.mu.Unlock()
	if len(revs) == 0 {
		return nil
	}
	state, err := cluster.ReadJournal(s.journal(n))
	if err != nil {
		return fmt.Errorf("host %d: %w", n, err)
	}
	if last := slices.Max(revs); state.Rev < last {
		return fmt.Errorf("the journal of host %d ends at rev %d, and the host has called rev %d stored, with a write at %d", n, state.Rev, stored, last)
	}
	s.Count("journals that had all that was called stored")
	return nil
}

// fill writes zeros to a new file until that fails, and keeps it for some time.
func (s *Site) fill(name string, length time.Duration) {
	f, err := os.Create(name)
	if err != nil {
		return
	}
	zeros := make([]byte, 1<<20)
	for size := len(zeros); size >= 4096; {
		if _, err := f.Write(zeros[:size]); err != nil {
			size /= 4
		}
	}
	s.Pause(length)
	f.Close()
	os.Remove(name)
}
