// Package paths compares and joins the paths of files in the store.
package paths

import (
	"errors"
	"strings"

	"github.com/ha/doozerd/store"
)

// Ctl belongs to the servers. Copies leave it out, since it describes the processes that run now.
const Ctl = "/ctl"

// ErrCtl refuses to change Ctl.
var ErrCtl = errors.New(Ctl + " belongs to the servers: it is not copied, and not deleted")

// IsCtl reports whether a path is Ctl, or below it.
func IsCtl(path string) bool { return path == Ctl || strings.HasPrefix(path, Ctl+"/") }

// Below returns path relative to dir. ok is false if it is not below dir.
func Below(dir, path string) (name string, ok bool) {
	return strings.CutPrefix(path, strings.TrimSuffix(dir, "/")+"/")
}

// Join returns the path of an entry of a directory.
func Join(dir, name string) string { return strings.TrimSuffix(dir, "/") + "/" + name }

// Subtree returns a glob for an argument that is a path: it names that file or, if it is a directory, all files below it. The glob may
// also match others, so only those for which has returns true count. ok is false if the argument is not a path, but a glob.
func Subtree(arg string) (glob string, has func(path string) bool, ok bool) {
	switch {
	case arg == "/":
		return "/**", func(path string) bool { return !IsCtl(path) }, true
	case store.CheckPath(arg) != nil:
		return arg, func(string) bool { return true }, false
	}
	return arg + "**", func(path string) bool {
		_, isBelow := Below(arg, path)
		return isBelow || path == arg
	}, true
}

// A MissingError reports a path that does not exist.
type MissingError struct{ Path string }

func (e MissingError) Error() string { return "No such file or directory: " + e.Path }
