package recorder

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/journal/segments"
	"github.com/ha/doozerd/internal/sys/localfile"
)

// ErrKept is an [segments.ErrLocked] whose other process is a doozerd.
var ErrKept = fmt.Errorf("%w: it is another doozerd, and each node needs its own volume or path", segments.ErrLocked)

// nodeOwner is the content of the file that a recorder locks in the process of its node.
const nodeOwner = "doozerd\n"

// claimSuffix follows the name of a journal in the name of the empty file that its node locks. The writer's lock cannot
// serve: doozer journal may hold it, and its presence says that a journal was written.
const claimSuffix = ".node"

// A Claim keeps other nodes from a journal. A second node would rewrite the mark, or serve data that becomes stale. The
// methods are safe for concurrent use.
type Claim struct {
	name    string
	isOwner bool
	lock    atomic.Pointer[lockedFile] // nil while none is held

	mu         sync.Mutex // held while the lock is taken, which may hang. It guards what follows
	wasFree    bool       // once. From then on, the other locks of the journal may be those of this process
	isReleased bool
}

// NewClaim returns a claim that is not taken yet. name is "" if there is no journal. A node that is not the owner only
// recovers from the file. It holds no lock and creates no file, because several nodes may start from one backup.
func NewClaim(name string, isOwner bool) *Claim { return &Claim{name: name, isOwner: isOwner} }

// Take makes sure that the claim holds for the directory that is at the path now. The error wraps [ErrKept] if another
// node has the journal. If the directory is missing or takes no new file, no node has a lock there: Take then succeeds
// without one, and the next call tries again.
func (c *Claim) Take() error {
	if c.name == "" {
		return nil
	}
	if isHeld, err := c.isHeld(); isHeld || err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	isHeld, err := c.isHeld()
	switch {
	case isHeld || err != nil:
		return err
	case c.isReleased:
		return fs.ErrClosed
	case c.wasFree && !c.isOwner:
		return nil
	}
	c.lock.Swap(nil).close()
	err = c.take()
	if errors.Is(err, segments.ErrLocked) {
		return &fs.PathError{Op: "lock", Path: c.name, Err: ErrKept}
	}
	c.wasFree = c.wasFree || err == nil
	return err
}

// isHeld reports whether the locked file is still at its path.
func (c *Claim) isHeld() (bool, error) {
	lock := c.lock.Load()
	if lock == nil {
		return false, nil
	}
	present, err := localfile.Stat(lock.file.Name())
	return os.SameFile(lock.info, present), err
}

func (c *Claim) take() error {
	file, err := regularFile(c.name)
	if file == "" {
		return err
	}
	lock, err := lockFile(file+claimSuffix, os.O_RDWR)
	if err == nil && !c.wasFree {
		err = checkEarlierRelease(file)
	}
	if err == nil && lock == nil && c.isOwner { // only now: a refused node must leave no file, which its user would own
		lock, err = lockFile(file+claimSuffix, os.O_RDWR|os.O_CREATE)
	}
	if !c.isOwner && errors.Is(err, fs.ErrPermission) { // the locks are another user's, whose node this one cannot disturb
		err = nil
	}
	if err != nil || !c.isOwner {
		lock.close()
		return err
	}
	c.lock.Store(lock)
	return nil
}

// A lockedFile is the file of a claim.
type lockedFile struct {
	file *os.File
	info fs.FileInfo
}

// close unlocks the file. l may be nil.
func (l *lockedFile) close() {
	if l != nil {
		l.file.Close()
	}
}

// regularFile returns the file behind the name of a journal, or "" if no journal can be there. Its readers say why.
func regularFile(name string) (string, error) {
	file, err := localfile.ResolveExisting(name)
	if localfile.IsSystemError(err) {
		return "", err
	}
	if err != nil {
		return "", nil
	}
	info, err := localfile.Stat(file)
	if err != nil || info != nil && !info.Mode().IsRegular() {
		return "", err
	}
	return file, nil
}

// lockFile returns nil if the file is missing and stays so.
func lockFile(name string, flags int) (*lockedFile, error) {
	lock, err := openLock(name, flags)
	if lock == nil {
		return nil, err
	}
	info, err := lock.Stat()
	if err == nil {
		err = segments.Lock(lock)
	}
	if err != nil {
		lock.Close()
		return nil, err
	}
	return &lockedFile{lock, info}, nil
}

// openLock returns nil if the file is missing. A node must also start on a volume that is full or read-only.
func openLock(name string, flags int) (*os.File, error) {
	lock, err := localfile.OpenFile(name, flags, fileMode)
	for _, refusal := range []error{fs.ErrPermission, syscall.EROFS, syscall.ENOSPC, syscall.EDQUOT} {
		if errors.Is(err, refusal) {
			lock, err = localfile.Open(name)
			break
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return lock, err
}

// checkEarlierRelease returns [segments.ErrLocked] if a node without a claim uses a journal, as before release 1.16.0. Such a
// node holds the writer's lock while it is a member, and the lock of the mark while it waits for a quorum. A single
// node has no link that could be refused: without this check, both would serve, and the old one's last writes would be lost.
func checkEarlierRelease(file string) error {
	writer, err := openLock(file+segments.LockSuffix, os.O_RDWR)
	if writer == nil {
		return err
	}
	defer writer.Close()
	if isNode, err := isOfNode(writer); !isNode { // doozer journal must not find its lock taken
		return err
	}
	if err := segments.Lock(writer); err != nil {
		return err
	}
	mark, err := lockFile(file+diskmark.Suffix, os.O_RDWR)
	mark.close()
	return err
}

// isOfNode reports whether a node was the last to hold the writer's lock.
func isOfNode(lock *os.File) (bool, error) {
	owner := make([]byte, len(nodeOwner)+1)
	n, err := localfile.ReadAt(lock, owner, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return false, err
	}
	return string(owner[:n]) == nodeOwner, nil
}

// releasePatience is how long Release waits for a mount that hangs.
const releasePatience = time.Second

// Release ends the claim. Unless the mount hangs, the journal is free when Release returns.
func (c *Claim) Release() {
	done := make(chan struct{})
	go func() {
		defer close(done)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.isReleased = true
		c.lock.Swap(nil).close()
	}()
	select {
	case <-done:
	case <-time.After(releasePatience):
	}
}
