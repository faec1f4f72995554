package localfile

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
)

// Descriptor returns the number of the open file of this process for which a name such as /dev/stdout or /dev/fd/3
// stands, also behind links. The file belongs to whoever has opened it, and must not be replaced.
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

func refuseDescriptor(name string) error {
	if fd, ok := Descriptor(name); ok {
		return fmt.Errorf("%s is an open file, which cannot be replaced: give - instead, and redirect with >&%d", name, fd)
	}
	return nil
}
