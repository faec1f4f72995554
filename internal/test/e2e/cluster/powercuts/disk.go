package main

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
	"unsafe"
)

// A disk has a file system of its own. After a power cut, it has what was stored, and nothing that was only in memory. It can fail, be
// full, and stop for a moment. Its image is on a tmpfs, which gives it room as needed.
type disk struct {
	room string // the tmpfs
	dir  string // where the disk is mounted
}

// newDisk makes a disk that is not mounted.
func newDisk(dir string) (*disk, error) {
	d := &disk{room: dir + ".room", dir: dir}
	if err := os.MkdirAll(d.room, 0o700); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if err := command("mount", "-t", "tmpfs", "-o", "size=40m", "tmpfs", d.room); err != nil {
		return nil, err
	}
	image, err := os.OpenFile(d.image(), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	defer image.Close()
	if err := image.Truncate(24 << 20); err != nil {
		return nil, err
	}
	if err := command("mkfs.ext4", "-q", "-F", "-b", "4096", "-N", "1024", "-J", "size=4", "-E", "lazy_itable_init=0,lazy_journal_init=0,nodiscard", d.image()); err != nil {
		return nil, err
	}
	head := make([]byte, 1105*4096) // the metadata: the file system must not break, only lose data
	if _, err := image.ReadAt(head, 0); err != nil {
		return nil, err
	}
	_, err = image.WriteAt(head, 0)
	return d, err
}

func (d *disk) image() string { return filepath.Join(d.room, "image") }

func command(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %v: %w: %s", name, args, err, bytes.TrimSpace(out))
	}
	return nil
}

// mount mounts the disk. What its file system does not use needs no room, so that it can fail again.
func (d *disk) mount() error {
	if err := command("mount", "-o", "loop,discard", d.image(), d.dir); err != nil {
		return err
	}
	if err := os.Remove(d.filler()); err != nil && !errors.Is(err, fs.ErrNotExist) { // a power cut has brought it back
		return err
	}
	return command("fstrim", d.dir)
}

func (d *disk) filler() string { return filepath.Join(d.dir, "filler") }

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

// unmount waits for the processes that were killed.
func (d *disk) unmount() (err error) {
	for range 100 {
		if err = command("umount", d.dir); err == nil {
			return nil
		}
		wait(50 * time.Millisecond)
	}
	return err
}

func (d *disk) close() {
	_ = d.unmount() // it may not be mounted
	_ = command("umount", d.room)
}

// fill writes zeros to a new file until that fails, for a moment.
func fill(name string, length time.Duration) {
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
	wait(length)
	f.Close()
	os.Remove(name)
}

// fail makes each write to a new block fail, so a sync fails. After that, a power cut can also take what was stored before: a program
// that only appends to a file and syncs it loses data there, too.
func (d *disk) fail(length time.Duration) { fill(filepath.Join(d.room, "filler"), length) }

// beFull leaves no room in the file system.
func (d *disk) beFull(length time.Duration) { fill(d.filler(), length) }

// stop lets all writes wait.
func (d *disk) stop(length time.Duration) {
	if command("fsfreeze", "-f", d.dir) == nil {
		wait(length)
		_ = command("fsfreeze", "-u", d.dir) // it fails if the power was cut
	}
}
