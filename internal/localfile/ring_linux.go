package localfile

import (
	"os"
	"sync/atomic"
	"syscall"
	"time"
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

	outcomes [ringSize]outcome // of the last steps

	// Memory that the kernel shares.
	queues, entries []byte
	submissions     *[ringSize]submission
	completions     *[2 * ringSize]completion
	submitted       *atomic.Uint32 // tail of the submissions
	completed       *atomic.Uint32 // tail of the completions
	taken           *atomic.Uint32 // their head
}

// A ring has room for two steps.
const (
	writeStep = iota
	syncStep
	ringSize
)

// An outcome is what has become of a step.
type outcome struct {
	isPending bool
	result    int32 // as in a completion
}

// cancelled is the result of a step that the kernel has not run.
const cancelled = -int32(syscall.ECANCELED)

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
	r := &ring{fd: fd, file: os.NewFile(fd, "io_uring"), outcomes: [ringSize]outcome{{result: cancelled}, {result: cancelled}}}
	if err := r.open(&p); err != nil {
		r.close()
		return nil
	}
	return r
}

// open maps the memory of the ring. Both queues fit into one page.
func (r *ring) open(p *ringParams) (err error) {
	if err := r.file.SetReadDeadline(time.Time{}); err != nil { // the runtime cannot wait for this file
		return err
	}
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

// write writes b at an offset. It may write less, or nothing, without an error. If it has written everything, the kernel goes on to sync the data
// of f. Call awaitSync next, whatever the result is.
func (r *ring) write(f *os.File, b []byte, offset int64) (int, error) {
	r.data = b
	fd, address := int32(f.Fd()), uintptr(unsafe.Pointer(unsafe.SliceData(b)))
	r.submit([ringSize]submission{
		writeStep: {op: opWrite, flags: onWorker | beforeNext, fd: fd, offset: uint64(offset), address: uint64(address), length: uint32(len(b))},
		syncStep:  {op: opSync, flags: onWorker, fd: fd, opFlags: dataOnly},
	})
	n, _, err := r.await(writeStep)
	if err != nil {
		return 0, &os.PathError{Op: "write", Path: f.Name(), Err: err}
	}
	return n, nil
}

// awaitSync waits for the sync that write has begun. If there is none, or the kernel has not run it, synced is false and there is no error.
func (r *ring) awaitSync(f *os.File) (synced bool, err error) {
	if _, synced, err = r.await(syncStep); err != nil {
		return false, &os.PathError{Op: "sync", Path: f.Name(), Err: err}
	}
	return synced, nil
}

// submit submits the steps. Those that the kernel does not take count as cancelled.
func (r *ring) submit(steps [ringSize]submission) {
	tail := r.submitted.Load()
	for i, step := range steps {
		step.id = uint64(i)
		r.submissions[(tail+uint32(i))%ringSize] = step
	}
	r.submitted.Store(tail + ringSize)
	begun, _, errno := syscall.RawSyscall6(unix.SYS_IO_URING_ENTER, r.fd, ringSize, 0, 0, 0, 0)
	if errno != 0 {
		begun = 0
	}
	r.submitted.Store(tail + uint32(begun)) // the kernel looks at it only during that call
	for i := range r.outcomes {
		r.outcomes[i] = outcome{isPending: i < int(begun), result: cancelled}
	}
}

// await waits for a step, and takes its result. If the kernel has not run the step, ran is false.
func (r *ring) await(step int) (n int, ran bool, err error) {
	err = r.poller.Read(func(uintptr) bool {
		r.takeCompletions()
		return !r.outcomes[step].isPending
	})
	result := r.outcomes[step].result
	r.outcomes[step].result = cancelled
	switch errno := syscall.Errno(-result); {
	case err != nil:
		return 0, false, err
	case result >= 0:
		return int(result), true, nil
	case errno == syscall.ECANCELED || errno == syscall.EINTR:
		return 0, false, nil
	default:
		return 0, false, errno
	}
}

func (r *ring) takeCompletions() {
	for head := r.taken.Load(); head != r.completed.Load(); head++ {
		c := r.completions[head%(2*ringSize)]
		r.outcomes[c.id] = outcome{result: c.result}
		r.taken.Store(head + 1)
	}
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
