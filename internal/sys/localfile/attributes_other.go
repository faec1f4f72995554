//go:build !linux

package localfile

import "os"

// keepAccess does nothing here: macOS shows its ACLs only to its C library.
func keepAccess(*os.File, string) error { return nil }

func keepNFSACL(*os.File, string) error { return nil }

// hasDefaultACL is false, because the mode does not limit an ACL here.
func hasDefaultACL(string) bool { return false }
