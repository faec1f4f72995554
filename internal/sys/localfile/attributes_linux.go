package localfile

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	posixACL     = "system.posix_acl_access"
	defaultACL   = "system.posix_acl_default"
	nfsACL       = "system.nfs4_acl"
	maxAttribute = 64 << 10 // the kernel's limit, in bytes
)

// accessAttributes are the extended attributes that decide who may use a file. Others may describe the old content.
var accessAttributes = []string{posixACL, nfsACL, "security.selinux", "security.SMACK64"}

// A test replaces these calls by those of an NFS server.
var getxattr, fsetxattr = unix.Getxattr, unix.Fsetxattr

// keepAccess gives f the ACL and the security label of the file old. If this process may not set the label, f keeps the
// one that the system's policy has given it. Without its ACL, the mode could open f to the whole group.
func keepAccess(f *os.File, old string) error {
	for _, name := range accessAttributes {
		err := keepAttribute(f, old, name)
		isRefused := errors.Is(err, os.ErrPermission) || errors.Is(err, errors.ErrUnsupported)
		if isRefused && strings.HasPrefix(name, "security.") || name == nfsACL { // keepNFSACL decides
			continue
		}
		if err != nil {
			return fmt.Errorf("cannot keep the attribute %s of %s: %w", name, old, err)
		}
	}
	return nil
}

// keepNFSACL must follow the change of the mode, from which NFS derives an ACL. That ACL is usually the right one, also
// at a server that refuses to set any.
func keepNFSACL(f *os.File, old string) error {
	if err := keepAttribute(f, old, nfsACL); err != nil {
		return fmt.Errorf("cannot keep the attribute %s of %s: %w", nfsACL, old, err)
	}
	return nil
}

func keepAttribute(f *os.File, old, name string) error {
	want, err := attribute(old, name)
	if err != nil {
		return err
	}
	have, err := attribute(f.Name(), name)
	switch {
	case err != nil:
		return err
	case bytes.Equal(want, have): // setting even the same label needs a permission
		return nil
	case want != nil:
		return fsetxattr(int(f.Fd()), name, want, 0)
	case name == posixACL: // f has inherited it from the directory
		return unix.Fremovexattr(int(f.Fd()), name)
	}
	return nil
}

// hasDefaultACL reports whether the new files of a directory inherit an ACL, which the group's part of their mode limits.
func hasDefaultACL(dir string) bool {
	acl, _ := attribute(dir, defaultACL) // in doubt, the files are private
	return acl != nil
}

// attribute returns nil if the file or its file system has no such attribute.
func attribute(file, name string) ([]byte, error) {
	value := make([]byte, maxAttribute)
	n, err := getxattr(file, name, value)
	switch {
	case errors.Is(err, unix.ENODATA), errors.Is(err, unix.ENOENT), errors.Is(err, errors.ErrUnsupported):
		return nil, nil
	case err != nil:
		return nil, err
	}
	return value[:n], nil
}
