package cluster

import (
	"fmt"
	"os"
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// WithSlowSyncs calls start. In the processes that start begins, and in their children, each fsync and fdatasync takes
// the given time and stores nothing. So unchanged programs are measured as on a disk with that latency. strace could add a
// delay, too, but also slows down the other system calls.
func WithSlowSyncs(latency time.Duration, start func() error) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // the filter belongs to this thread, which ends with the goroutine
		listener, err := interceptSyncs()
		if err == nil {
			go answerSyncs(listener, latency)
			err = start()
		}
		result <- err
	}()
	return <-result
}

// interceptSyncs makes the syncs of this thread, and of the processes that it starts, wait for an answer at the listener.
func interceptSyncs() (listener *os.File, err error) {
	const ifEqual = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: ifEqual, K: unix.SYS_FSYNC, Jt: 1},
		{Code: ifEqual, K: unix.SYS_FDATASYNC, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return nil, fmt.Errorf("prctl: %w", err)
	}
	// As in a real sync, only a fatal signal may end the wait.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return nil, fmt.Errorf("slow syncs need the seccomp of Linux 5.19 or later: %w", errno)
	}
	err = unix.SetNonblock(int(fd), true)
	return os.NewFile(fd, "seccomp"), err
}

// A syncCall has room for the kernel's struct seccomp_notif. With only its id set, it is also a struct seccomp_notif_resp that
// means success.
type syncCall struct {
	id uint64
	_  [72]byte
}

func (c *syncCall) ioctl(fd, request uintptr) syscall.Errno {
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, request, uintptr(unsafe.Pointer(c)))
	return errno
}

// answerSyncs answers each call after the latency, until no process has the filter any more.
func answerSyncs(listener *os.File, latency time.Duration) {
	defer listener.Close()
	conn, _ := listener.SyscallConn() // it fails only for nil
	answer := func(id uint64, due time.Time) {
		timer := newExactTimer()
		defer timer.close()
		timer.sleepUntil(due)
		success := syncCall{id: id}
		_ = conn.Control(func(fd uintptr) { _ = success.ioctl(fd, unix.SECCOMP_IOCTL_NOTIF_SEND) }) // the caller may be dead
	}
	_ = conn.Read(func(fd uintptr) (isOver bool) {
		for {
			// The ioctl would block without a call, whatever the mode of the file.
			state := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
			_, err := unix.Poll(state, 0)
			if err == unix.EINTR || state[0].Revents&unix.POLLERR != 0 { // a signal has interrupted the poll
				continue
			}
			if state[0].Revents&unix.POLLIN == 0 {
				return state[0].Revents&unix.POLLHUP != 0
			}
			var call syncCall
			errno := call.ioctl(fd, unix.SECCOMP_IOCTL_NOTIF_RECV)
			if errno == 0 {
				go answer(call.id, time.Now().Add(latency))
			}
		}
	})
}
