package diskmark

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Relock locks the file again after Unlock, and reads the mark. It returns false if that would take time, or if somebody has deleted the
// file: then Close it, and call Lock. None of the system calls can wait for a disk, so the Go scheduler need not know of them: they cost a third
// of what Lock does. f may be nil.
func (f *File) Relock() bool {
	if f == nil {
		return false
	}
	fd := f.file.Fd()
	if _, _, errno := syscall.RawSyscall(syscall.SYS_FLOCK, fd, syscall.LOCK_EX|syscall.LOCK_NB, 0); errno != 0 {
		return false
	}
	var info syscall.Stat_t
	if _, _, errno := syscall.RawSyscall(syscall.SYS_FSTAT, fd, uintptr(unsafe.Pointer(&info)), 0); errno != 0 || info.Nlink == 0 {
		return false
	}
	now := f.spare
	if now == nil {
		now = make([]byte, 2*placeSize)
	}
	f.spare = nil
	part := syscall.Iovec{Base: &now[0]}
	part.SetLen(len(now))
	n, _, errno := syscall.RawSyscall6(unix.SYS_PREADV2, fd, uintptr(unsafe.Pointer(&part)), 1, 0, 0, unix.RWF_NOWAIT)
	if errno != 0 || int64(n) != min(info.Size, int64(len(now))) { // a part is not in memory
		return false
	}
	if !f.take(now[:n]) {
		f.spare = now
	}
	return true
}

// Unlock unlocks the file, and leaves it open. f may be nil.
func (f *File) Unlock() {
	if f != nil {
		_, _, _ = syscall.RawSyscall(syscall.SYS_FLOCK, f.file.Fd(), syscall.LOCK_UN, 0) // it fails for no open file
	}
}
