// Package version identifies the build: the release that doozerd, doozer and /ctl/node/ID/version report, and the commit.
// It must not decide who gets a link: for that, members compare the versions of their protocols.
package version

import (
	"runtime/debug"
	"strings"
)

// Version is digits first, as clients that parse it expect.
const Version = "1.18.0"

// stamped is the commit that the Makefile gives to the linker.
var stamped string

// archived becomes the commit in a source archive: see .gitattributes.
const archived = "$Format:%H$"

// commitDigits is the length of an abbreviated commit, as in the pseudo-version of a Go module.
const commitDigits = 12

// dirty follows the commit if the source had uncommitted changes.
const dirty = ".dirty"

// Commit returns the abbreviated commit of the source, or "" if the build did not record it.
func Commit() string {
	info, _ := debug.ReadBuildInfo()
	return commitOf(stamped, archived, info)
}

// Full returns the version and the commit as one word, such as 1.3.0-g0123456789ab. Scripts take the last word of -v.
func Full() string {
	if commit := Commit(); commit != "" {
		return Version + "-g" + commit
	}
	return Version
}

func commitOf(stamped, archived string, info *debug.BuildInfo) string {
	switch {
	case stamped != "":
		return stamped
	case isHash(archived): // before the build info, which may describe a repository around the archive
		return archived[:commitDigits]
	case info == nil:
		return ""
	}
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	hash := settings["vcs.revision"]
	if hash == "" { // go install of a commit
		hash = info.Main.Version[strings.LastIndex(info.Main.Version, "-")+1:]
	}
	switch {
	case !isHash(hash):
		return ""
	case settings["vcs.modified"] == "true":
		return hash[:commitDigits] + dirty
	}
	return hash[:commitDigits]
}

func isHash(s string) bool {
	return len(s) >= commitDigits && strings.Trim(s, "0123456789abcdef") == ""
}
