//go:build unix

package localfile

import (
	"io/fs"
	"os"
	"syscall"
)

// keepOwner gives f the owner and the group of old.
func keepOwner(f *os.File, old fs.FileInfo) error {
	now, err := f.Stat()
	if err != nil {
		return err
	}
	want, have := old.Sys().(*syscall.Stat_t), now.Sys().(*syscall.Stat_t)
	const unchanged = -1
	switch {
	case want.Uid == have.Uid && want.Gid == have.Gid:
		return nil
	case want.Uid == have.Uid:
		return f.Chown(unchanged, int(want.Gid))
	case want.Gid == have.Gid:
		return f.Chown(int(want.Uid), unchanged)
	}
	return f.Chown(int(want.Uid), int(want.Gid))
}
