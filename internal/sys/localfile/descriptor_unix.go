//go:build unix

package localfile

import (
	"io"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// openStream returns a duplicate of the descriptor of a stream, or nil: see [IsStream].
func openStream(name string) *os.File {
	fd, ok := Descriptor(name)
	if !ok {
		return nil
	}
	onExec, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0)
	if err != nil || onExec&unix.FD_CLOEXEC != 0 { // this process has opened it, perhaps to a server
		return nil
	}
	flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
	if err != nil || flags&unix.O_ACCMODE == unix.O_RDONLY {
		return nil
	}
	fd, err = unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	f := os.NewFile(uintptr(fd), name)
	if !appends(f, flags) {
		f.Close()
		return nil
	}
	return f
}

func appends(f *os.File, flags int) bool {
	info, err := f.Stat()
	if err != nil || info.Mode()&fs.ModeDevice != 0 { // a terminal must not get raw values
		return false
	}
	offset, _ := f.Seek(0, io.SeekCurrent) // a pipe has none
	return !info.Mode().IsRegular() || flags&unix.O_APPEND != 0 || offset >= info.Size()
}
