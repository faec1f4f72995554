package transfer

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/internal/sys/localfile"
)

// This file knows the checkouts of version control. Whoever commits a link must not gain the other files of the host that
// imports it.

// versionControl has the names under which systems of version control keep their data. In a submodule, .git is a file.
var versionControl = []string{".git", ".hg", ".svn", ".bzr", ".jj", ".pijul", "_darcs"}

// checkLinks returns an error if the way to a local file has a link that is in a checkout, and leads out of that checkout or
// into its version control. Other links, such as those of a volume of Kubernetes, may lead anywhere.
func checkLinks(name string) error {
	dir, base := filepath.Split(strings.TrimRight(name, "/")) // Clean would drop the link in link/..
	if _, err := os.Stat(name); base == "" || err != nil {    // the reader of the file reports the error, also of a loop
		return nil
	}
	if err := checkLinks(dir); err != nil {
		return err
	}
	link := dir + base
	target, err := os.Readlink(link)
	if err != nil { // no link
		return nil
	}
	realDir, err := realPath(dir + ".")
	if err != nil {
		return err
	}
	checkout, err := checkoutOf(realDir)
	if err != nil {
		return err
	}
	if checkout != "" && !isInCheckout(link, checkout) {
		return strayLinkError{link, checkout}
	}
	if !filepath.IsAbs(target) {
		target = realDir + "/" + target
	}
	return checkLinks(target)
}

type strayLinkError struct{ link, checkout string }

func (e strayLinkError) Error() string {
	return fmt.Sprintf("the link %s leaves the files of the checkout %s", console.Printable(e.link), console.Printable(e.checkout))
}

// checkSource is checkLinks for the source of an import, which may be a committed link itself.
func checkSource(name string) error {
	err := checkLinks(name)
	if errors.As(err, new(strayLinkError)) {
		return console.Advise(fmt.Errorf("nothing was written: %w", err), "If the link is yours, name its target instead.")
	}
	return err
}

// isInCheckout reports whether a name leads to a file of a checkout, outside of its version control.
func isInCheckout(name, checkout string) bool {
	name, err := realPath(name)
	if err != nil { // as for an open file in /proc that has no name
		return false
	}
	name, err = filepath.Rel(checkout, name)
	parts := strings.Split(strings.ToLower(name), "/") // the file system may ignore case
	return err == nil && parts[0] != ".." && !slices.ContainsFunc(parts, func(part string) bool { return slices.Contains(versionControl, part) })
}

// realPath returns an absolute path without links.
func realPath(name string) (string, error) {
	if !filepath.IsAbs(name) {
		dir, err := os.Getwd()
		if err != nil {
			return "", err
		}
		name = dir + "/" + name
	}
	return filepath.EvalSymlinks(name)
}

// checkoutOf returns the root of the checkout that has a directory, or "". A submodule is a part of its superproject, but any
// other checkout above does not count: it may be a whole home directory.
func checkoutOf(dir string) (string, error) {
	hasEntry := func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return err == nil
	}
	if slices.ContainsFunc(versionControl, hasEntry) {
		isPart, err := isSubmoduleAt(dir)
		if !isPart {
			return dir, err
		}
	}
	if dir == filepath.Dir(dir) {
		return "", nil
	}
	return checkoutOf(filepath.Dir(dir))
}

// isSubmoduleAt reports whether a checkout above has a submodule at this absolute path.
func isSubmoduleAt(dir string) (bool, error) {
	for above := dir; above != filepath.Dir(above); {
		above = filepath.Dir(above)
		modules, err := localfile.ReadFile(filepath.Join(above, ".gitmodules"))
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) { // not all that is above is the user's
			return false, err
		}
		for line := range strings.Lines(string(modules)) {
			key, value, _ := strings.Cut(line, "=")
			if strings.TrimSpace(key) == "path" && filepath.Join(above, strings.Trim(value, "\" \t\r\n")) == dir {
				return true, nil
			}
		}
	}
	return false, nil
}
