package membership

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// Files and directories that the members maintain.
const (
	namePath = ctl.NamePath
	calDir   = "/ctl/cal/"
	nodeDirs = "/ctl/node/"
	nsDirs   = ctl.NSDirs
)

// Files in the directory of a member.
const (
	addrFile     = "addr"
	hostnameFile = "hostname"
	versionFile  = "version"
	writableFile = "writable"
	appliedFile  = "applied"
)

// A file is a file of /ctl that a node writes.
type file struct {
	path string
	body string
}

// create returns the mutation that creates f. It fails if the file exists.
func (f file) create() store.Mutation {
	return store.Mutation{Op: store.Set, Path: f.path, Guard: store.Missing, Body: []byte(f.body)}
}

func slotPath(k int) string            { return calDir + strconv.Itoa(k) }
func nodeDir(id string) string         { return nodeDirs + id }
func nodePath(id, name string) string  { return nodeDirs + id + "/" + name }
func AppliedPath(id string) string     { return nodePath(id, appliedFile) }
func nsPath(cluster, id string) string { return nsDirs + cluster + "/" + id }

// AppliedBody returns the body of the applied file: rev in decimal.
func AppliedBody(rev int64) []byte { return strconv.AppendInt(nil, rev, 10) }

// registration returns the files that register a member, in the order in which they are written.
func registration(c Config) []file {
	return []file{
		{nodePath(c.ID, addrFile), c.Addr},
		{nodePath(c.ID, hostnameFile), c.Hostname},
		{nodePath(c.ID, versionFile), c.Version},
	}
}

// Limits of what is read from /ctl. Clients may write there, too.
const (
	// MaxSlots is how many files of /ctl/cal count: the first ones in directory order.
	MaxSlots = 256

	// MaxMembers is how many directories of /ctl/node count: the first ones in directory order.
	MaxMembers = 1024
)

// A roster is the membership according to /ctl at one rev.
type roster struct {
	slots   []slot
	members []member // the registered processes, by id
	// voters are the registered ids that the slots name, in the order of the slots, each once, at most
	// consensus.MaxVoters. If there is none, the previous voters stay voters.
	voters []string
}

// majority returns how many of the voters are needed for a decision. Any two majorities have a voter in common.
func majority(voters int) int { return voters/2 + 1 }

// A slot is a file of /ctl/cal.
type slot struct {
	path string
	rev  int64
	id   string // of the process that holds it; "" if the slot is free
}

// A member is a registered process.
type member struct {
	id, addr string
	addrRev  int64
}

var (
	slotGlob = store.MustParseGlob(calDir + "*")
	addrGlob = store.MustParseGlob(nodeDirs + "*/" + addrFile)
)

// IsApplied reports whether path is the applied file of some node.
func IsApplied(path string) bool {
	return strings.HasPrefix(path, nodeDirs) && strings.HasSuffix(path, "/"+appliedFile)
}

// ConcernsRoster reports whether a change of path may change the roster.
func ConcernsRoster(path string) bool {
	return strings.HasPrefix(path, calDir) || strings.HasPrefix(path, nodeDirs) && strings.HasSuffix(path, "/"+addrFile)
}

// RegisteredBy returns the id of the member that a file registers, or "" if path is no such file.
func RegisteredBy(path string) string {
	id, file, _ := strings.Cut(strings.TrimPrefix(path, nodeDirs), "/")
	if path != nodePath(id, file) || file != addrFile {
		return ""
	}
	return id
}

// rosterOf reads the roster. The result depends on s only, because all members must agree on the voters.
func rosterOf(s *store.Snapshot) roster {
	var r roster
	for e := range s.All(slotGlob) {
		if len(r.slots) == MaxSlots {
			break
		}
		r.slots = append(r.slots, slot{e.Path, e.Rev, string(bytes.TrimSpace(e.Body))})
	}
	r.members = membersOf(s)
	for _, l := range r.slots {
		if len(r.voters) < consensus.MaxVoters && l.id != "" && IsRegistered(s, l.id) && !slices.Contains(r.voters, l.id) {
			r.voters = append(r.voters, l.id)
		}
	}
	return r
}

// IsRegistered reports whether process id is a member in s.
func IsRegistered(s *store.Snapshot, id string) bool {
	return !strings.Contains(id, "/") && revOf(s, nodePath(id, addrFile)) > store.Missing
}

// HasRegisteredItself reports whether process id has completed its registration in s, which it does only after it has joined.
// The first voters of an epoch are members before that: see [Controller.Seat].
func HasRegisteredItself(s *store.Snapshot, id string) bool {
	return IsRegistered(s, id) && revOf(s, nodePath(id, versionFile)) > store.Missing
}

func revOf(s *store.Snapshot, path string) int64 {
	rev, _ := s.Stat(path)
	return rev
}

func bodyOf(s *store.Snapshot, path string) string {
	body, _, _ := s.Get(path) // empty for a directory
	return string(body)
}

// membersOf returns the registered processes, by id.
func membersOf(s *store.Snapshot) []member {
	var members []member
	for e := range s.All(addrGlob) {
		if len(members) == MaxMembers {
			break
		}
		id := e.Path[len(nodeDirs) : len(e.Path)-len("/"+addrFile)]
		members = append(members, member{id, string(e.Body), e.Rev})
	}
	return members
}

// slotOf returns the first slot that id holds.
func (r *roster) slotOf(id string) (slot, bool) {
	for _, l := range r.slots {
		if l.id == id {
			return l, true
		}
	}
	return slot{}, false
}

// free returns the free slots.
func (r *roster) free() []slot {
	var free []slot
	for _, l := range r.slots {
		if l.id == "" {
			free = append(free, l)
		}
	}
	return free
}

// filesOf returns the files about process id: those in its directory, and its entries in /ctl/ns.
func filesOf(s *store.Snapshot, id string) []store.Event {
	var files []store.Event
	for _, pattern := range []string{nodeDir(id) + "/*", nsDirs + "*/" + id} {
		g, err := store.ParseGlob(pattern)
		if err != nil {
			continue // id was not made by codec.NewID
		}
		for e := range s.All(g) {
			if len(files) == maxFilesOfMember {
				return files
			}
			files = append(files, e)
		}
	}
	return files
}

// maxFilesOfMember is how many files of a process are deleted at once.
const maxFilesOfMember = 64
