package localfile

import (
	"os"
	"path/filepath"
	"strconv"
)

// Descriptor returns the number of the open file of this process for which a name such as /dev/stdout or /dev/fd/3
// stands, also behind links.
func Descriptor(name string) (fd int, ok bool) {
	for range maxLinks {
		dir, err := filepath.EvalSymlinks(filepath.Dir(name))
		if err != nil {
			break
		}
		if isSame(dir, "/dev/fd") {
			fd, err = strconv.Atoi(filepath.Base(name))
			return fd, err == nil
		}
		name, err = os.Readlink(name)
		if err != nil {
			break
		}
		if !filepath.IsAbs(name) {
			name = filepath.Join(dir, name)
		}
	}
	return 0, false
}

// IsStream reports whether a name stands for an inherited pipe, or an inherited file to which a write appends. A
// [Replacement] appends to a stream.
func IsStream(name string) bool {
	f := openStream(name)
	if f != nil {
		f.Close()
	}
	return f != nil
}

// IsStderr reports whether a name stands for a stream to which standard error leads.
func IsStderr(name string) bool { return IsStream(name) && isSame(name, "/dev/stderr") }

// appendTo writes the new content to a stream. The candidate for Check is in the directory for temporary files.
func (r Replacement) appendTo(stream *os.File) error {
	if r.Check == nil {
		return r.Write(stream)
	}
	r.Mode = 0o600
	temp, err := r.writeTemp(filepath.Join(os.TempDir(), filepath.Base(stream.Name())), nil)
	defer os.Remove(temp)
	if err != nil {
		return err
	}
	if err := r.Check(temp); err != nil {
		return err
	}
	body, err := os.ReadFile(temp)
	if err != nil {
		return err
	}
	return WriteBytes(body)(stream)
}
