package main

import (
	"os"
	"path/filepath"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// slowSync is how much longer each fsync of a slow disk takes.
const slowSync = 500 * time.Millisecond

// A slowDisk is a file system whose fsyncs are slow, by whatever system call a program begins them.
type slowDisk struct{ fuse.RawFileSystem }

func (d slowDisk) Fsync(cancel <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	time.Sleep(slowSync)
	return d.RawFileSystem.Fsync(cancel, in)
}

func (d slowDisk) FsyncDir(cancel <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	time.Sleep(slowSync)
	return d.RawFileSystem.FsyncDir(cancel, in)
}

// mountSlowDisk mounts a slow disk below a directory, where it also keeps its files. It returns the place of the disk.
func mountSlowDisk(below string) (dir string, unmount func(), err error) {
	dir, files := filepath.Join(below, "slow"), filepath.Join(below, "slow.files")
	for _, name := range []string{dir, files} {
		if err := os.Mkdir(name, 0o700); err != nil {
			return "", nil, err
		}
	}
	root, err := fs.NewLoopbackRoot(files)
	if err != nil {
		return "", nil, err
	}
	server, err := fuse.NewServer(slowDisk{fs.NewNodeFS(root, &fs.Options{})}, dir, &fuse.MountOptions{DirectMount: true})
	if err != nil {
		return "", nil, err
	}
	go server.Serve()
	unmount = func() { _ = server.Unmount() } // if a process still uses it, it ends with this one
	if err := server.WaitMount(); err != nil {
		unmount()
		return "", nil, err
	}
	return dir, unmount, nil
}
