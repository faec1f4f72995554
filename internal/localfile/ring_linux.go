package localfile

import (
	"os"
	"runtime"
	"sync/atomic"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A ring lets the kernel write and sync a file on a thread of its own: see io_uring(7). No call waits for the disk, so the Go scheduler need not
// know of any. Each call that it knows of wakes its monitor thread, which then polls: with a sync every few milliseconds, that takes a tenth of
// the time of a node.
//
// Only one goroutine may use a ring at a time.
type ring struct {
	fd     uintptr
	file   *os.File // the same; it is readable while there are completions
	poller syscall.RawConn
	data   []byte // what the kernel is writing. This reference keeps it off a stack, which could move

	// Memory that the kernel shares.
	queues, entries []byte
	submissions     *[ringSize]submission
	completions     *[2 * ringSize]completion
	submitted       *atomic.Uint32 // tail of the submissions
	completed       *atomic.Uint32 // tail of the completions
	taken           *atomic.Uint32 // their head
}

// ringSize is enough for a write and a sync.
const ringSize = 2

// The names in the comments are those of linux/io_uring.h.
const (
	nativeWorkers = 1 << 9     // IORING_FEAT_NATIVE_WORKERS, since Linux 5.12
	entriesOffset = 0x10000000 // IORING_OFF_SQES
	opSync        = 3          // IORING_OP_FSYNC
	opWrite       = 23         // IORING_OP_WRITE
	beforeNext    = 1 << 2     // IOSQE_IO_LINK: the next one begins when this one has succeeded completely
	onWorker      = 1 << 4     // IOSQE_ASYNC: the calling thread does not try it
	dataOnly      = 1          // IORING_FSYNC_DATASYNC
)

// ringParams is struct io_uring_params.
type ringParams struct {
	_        [5]uint32
	features uint32
	_        [4]uint32

	// Offsets in ring.queues.
	submissions struct{ _, tail, _, _, _, _, order, _, _, _ uint32 }
	completions struct{ head, tail, _, _, _, first, _, _, _, _ uint32 }
}

// A submission is struct io_uring_sqe.
type submission struct {
	op, flags       uint8
	_               uint16
	fd              int32
	offset, address uint64
	length, opFlags uint32
	id              uint64
	_               [3]uint64
}

// A completion is struct io_uring_cqe.
type completion struct {
	id     uint64
	result int32 // a number of bytes, or a negative errno
	_      uint32
}

// newRing returns nil if the user has turned direct calls off, or if the system allows no ring, as in many containers. It also refuses the
// rings of old kernels: their workers belong to no process, so a write could outlive the process and its locks.
func newRing() *ring {
	if os.Getenv("DOOZER_DIRECT_CALLS") == "0" {
		return nil
	}
	var p ringParams
	fd, _, errno := syscall.Syscall(unix.SYS_IO_URING_SETUP, ringSize, uintptr(unsafe.Pointer(&p)), 0)
	if errno != 0 {
		return nil
	}
	if p.features&nativeWorkers == 0 || syscall.SetNonblock(int(fd), true) != nil {
		syscall.Close(int(fd))
		return nil
	}
	r := &ring{fd: fd, file: os.NewFile(fd, "io_uring")}
	if err := r.open(&p); err != nil {
		r.close()
		return nil
	}
	return r
}

// open maps the memory of the ring. Both queues fit into one page.
func (r *ring) open(p *ringParams) (err error) {
	const access = syscall.PROT_READ | syscall.PROT_WRITE
	if r.queues, err = syscall.Mmap(int(r.fd), 0, os.Getpagesize(), access, syscall.MAP_SHARED); err != nil {
		return err
	}
	if r.entries, err = syscall.Mmap(int(r.fd), entriesOffset, os.Getpagesize(), access, syscall.MAP_SHARED); err != nil {
		return err
	}
	at := func(offset uint32) unsafe.Pointer { return unsafe.Pointer(&r.queues[offset]) }
	r.submissions = (*[ringSize]submission)(unsafe.Pointer(&r.entries[0]))
	r.completions = (*[2 * ringSize]completion)(at(p.completions.first))
	r.submitted = (*atomic.Uint32)(at(p.submissions.tail))
	r.completed = (*atomic.Uint32)(at(p.completions.tail))
	r.taken = (*atomic.Uint32)(at(p.completions.head))
	*(*[ringSize]uint32)(at(p.submissions.order)) = [ringSize]uint32{0, 1}
	r.poller, err = r.file.SyscallConn()
	return err
}

func (r *ring) close() {
	_ = syscall.Munmap(r.queues) // these fail only for what was not mapped
	_ = syscall.Munmap(r.entries)
	r.file.Close()
}

// writeAndSync writes b at an offset, and then syncs the data of f. The error is that of the sync. If there is none and synced is false, the
// kernel has not begun the sync, for example because it could not write everything.
func (r *ring) writeAndSync(f *os.File, b []byte, offset int64) (written int, synced bool, err error) {
	r.data = b
	fd, address := int32(f.Fd()), uintptr(unsafe.Pointer(unsafe.SliceData(b)))
	results, err := r.run([ringSize]submission{
		{op: opWrite, flags: onWorker | beforeNext, fd: fd, offset: uint64(offset), address: uint64(address), length: uint32(len(b))},
		{op: opSync, flags: onWorker, fd: fd, opFlags: dataOnly},
	})
	runtime.KeepAlive(f)
	written = max(int(results[0]), 0)
	switch errno := syscall.Errno(-results[1]); {
	case err != nil:
		return written, false, err
	case errno == 0:
		return written, written == len(b), nil
	case errno == syscall.ECANCELED || errno == syscall.EINTR:
		return written, false, nil
	default:
		return written, false, &os.PathError{Op: "sync", Path: f.Name(), Err: errno}
	}
}

// run submits operations and waits for their results. Those that the kernel does not take count as cancelled.
func (r *ring) run(ops [ringSize]submission) (results [ringSize]int32, err error) {
	tail, head := r.submitted.Load(), r.taken.Load()
	for i, op := range ops {
		op.id = uint64(i)
		r.submissions[(tail+uint32(i))%ringSize] = op
		results[i] = -int32(syscall.ECANCELED)
	}
	r.submitted.Store(tail + ringSize)
	n, _, errno := syscall.RawSyscall6(unix.SYS_IO_URING_ENTER, r.fd, ringSize, 0, 0, 0, 0)
	begun := uint32(n)
	if errno != 0 {
		begun = 0
	}
	r.submitted.Store(tail + begun) // the kernel looks at it only during that call
	if err := r.poller.Read(func(uintptr) bool { return r.completed.Load()-head == begun }); err != nil {
		return results, err
	}
	for i := range begun {
		c := r.completions[(head+i)%(2*ringSize)]
		results[c.id] = c.result
	}
	r.taken.Store(head + begun)
	return results, nil
}

func syncData(f *os.File) error {
	for {
		switch err := syscall.Fdatasync(int(f.Fd())); err {
		case nil:
			return nil
		case syscall.EINTR:
		default:
			return &os.PathError{Op: "sync", Path: f.Name(), Err: err}
		}
	}
}
