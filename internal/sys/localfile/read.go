package localfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
)

// Fault is the hook by which tests have a disk that cannot be read. Before each open, stat and read of this package, it
// gets the name of the file. An error is the result of that call.
var Fault atomic.Pointer[func(name string) error]

func injectedFault(op, name string) error {
	if fault := Fault.Load(); fault != nil {
		if err := (*fault)(name); err != nil {
			return &fs.PathError{Op: op, Path: name, Err: err}
		}
	}
	return nil
}

// IsSystemError reports whether the system has failed or refused a call. Such an error says nothing about a file: neither
// that the file is missing, nor that it is damaged, nor where it ends.
func IsSystemError(err error) bool {
	return errors.As(err, new(*fs.PathError)) && !errors.Is(err, fs.ErrNotExist)
}

// Stat is os.Stat, except that a missing file is no error. The result is nil then.
func Stat(name string) (fs.FileInfo, error) { return unlessMissing(stat(name)) }

func stat(name string) (fs.FileInfo, error) {
	if err := injectedFault("stat", name); err != nil {
		return nil, err
	}
	return os.Stat(name)
}

// lstat is [Stat] for a link itself.
func lstat(name string) (fs.FileInfo, error) {
	if err := injectedFault("lstat", name); err != nil {
		return nil, err
	}
	return unlessMissing(os.Lstat(name))
}

func unlessMissing(info fs.FileInfo, err error) (fs.FileInfo, error) {
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return info, err
}

func statOpen(f *os.File) (fs.FileInfo, error) {
	if err := injectedFault("stat", f.Name()); err != nil {
		return nil, err
	}
	return f.Stat()
}

// HasName reports whether a name leads to an open file. Somebody may have moved or deleted the file, or mounted a
// volume over it.
func HasName(f *os.File, name string) (bool, error) {
	here, err := statOpen(f)
	if err != nil {
		return false, err
	}
	there, err := Stat(name)
	return there != nil && os.SameFile(here, there), err
}

// ReadDir is os.ReadDir.
func ReadDir(dir string) ([]fs.DirEntry, error) {
	if err := injectedFault("open", dir); err != nil {
		return nil, err
	}
	return os.ReadDir(dir)
}

// ReadAt is f.ReadAt.
func ReadAt(f *os.File, p []byte, offset int64) (int, error) {
	if err := injectedFault("read", f.Name()); err != nil {
		return 0, err
	}
	return f.ReadAt(p, offset)
}

// Open opens a file for reading: see [OpenFile].
func Open(name string) (*os.File, error) { return OpenFile(name, os.O_RDONLY, 0) }

// ReadFile returns the content of a file: see [OpenFile].
func ReadFile(name string) ([]byte, error) {
	r, err := OpenReader(name)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

// A Reader reads a file whose content decides something. After one read has failed, all later ones fail, too. So the
// error survives a buffer or a parser that drops it.
type Reader struct {
	file   *os.File
	failed atomic.Pointer[error]
}

// OpenReader opens a file as [Open] does.
func OpenReader(name string) (*Reader, error) {
	f, err := Open(name)
	if err != nil {
		return nil, err
	}
	return &Reader{file: f}, nil
}

// Err returns the error of the read that has failed, or nil. After an error, any verdict on the content is invalid.
func (r *Reader) Err() error {
	if err := r.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// Read implements [io.Reader].
func (r *Reader) Read(p []byte) (int, error) {
	return r.read(func() (int, error) {
		if err := injectedFault("read", r.Name()); err != nil {
			return 0, err
		}
		return r.file.Read(p)
	})
}

// ReadAt implements [io.ReaderAt].
func (r *Reader) ReadAt(p []byte, offset int64) (int, error) {
	return r.read(func() (int, error) { return ReadAt(r.file, p, offset) })
}

func (r *Reader) read(call func() (int, error)) (int, error) {
	if err := r.Err(); err != nil {
		return 0, err
	}
	n, err := call()
	if IsSystemError(err) {
		r.failed.Store(new(err))
	}
	return n, err
}

// Seek implements [io.Seeker].
func (r *Reader) Seek(offset int64, whence int) (int64, error) { return r.file.Seek(offset, whence) }

// Stat describes the file.
func (r *Reader) Stat() (fs.FileInfo, error) { return statOpen(r.file) }

// Name returns the name with which the file was opened.
func (r *Reader) Name() string { return r.file.Name() }

// Close closes the file.
func (r *Reader) Close() error { return r.file.Close() }

// DirFS is os.DirFS, with the calls that walk a directory subject to [Fault].
func DirFS(dir string) fs.FS { return dirFS{os.DirFS(dir).(fs.ReadLinkFS), dir} }

type dirFS struct {
	fs.ReadLinkFS
	dir string
}

func (d dirFS) Stat(name string) (fs.FileInfo, error) {
	if err := injectedFault("stat", filepath.Join(d.dir, name)); err != nil {
		return nil, err
	}
	return fs.Stat(d.ReadLinkFS, name)
}

func (d dirFS) ReadDir(name string) ([]fs.DirEntry, error) {
	if err := injectedFault("open", filepath.Join(d.dir, name)); err != nil {
		return nil, err
	}
	return fs.ReadDir(d.ReadLinkFS, name)
}
