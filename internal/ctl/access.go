package ctl

import "strings"

// AccessDir has the users and their roles. Package access has the formats. While it exists, all members must enforce
// the rules in it.
const AccessDir = "/ctl/access"

// IsOfAccess reports whether path is AccessDir or below it.
func IsOfAccess(path string) bool {
	rest, ok := strings.CutPrefix(path, AccessDir)
	return ok && (rest == "" || rest[0] == '/')
}
