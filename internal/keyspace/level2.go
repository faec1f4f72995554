package keyspace

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// This file reads keys and leases as level 2 stores them.

// A Description is the second file of a key at level 2. Its text has three numbers: the revision that created the key
// (0 for the present one), the version, and how many changes followed the value in its transaction.
type Description struct {
	Text []byte
	Rev  int64 // 0 if there is no such file
}

// maxBehind is the most changes that a transaction of level 2 has.
const maxBehind = 256

// Attrs returns the attributes of the key whose value has this rev and session. A description counts only if it was
// written just before the value, or a jump gave both the same rev.
func (d Description) Attrs(rev int64, session string) Attrs {
	a := Attrs{Created: rev, Modified: rev, Version: 1, Lease: LeaseNamed(session)}
	words := strings.Fields(string(d.Text))
	if len(words) != 3 || d.Rev != rev-1 && d.Rev != rev {
		return a
	}
	var n [3]int64
	for i := range n {
		v, err := strconv.ParseInt(words[i], 10, 64)
		if err != nil || v < 0 || v > MaxRevision {
			return a
		}
		n[i] = v
	}
	if d.Rev != rev && n[2] <= maxBehind {
		a.Modified += n[2]
	}
	if a.Created, a.Version = n[0], max(n[1], 1); a.Created == 0 {
		a.Created = a.Modified
	}
	return a
}

// Describe returns the text of a description that does not depend on the rev of the value.
func Describe(a Attrs) []byte { return fmt.Appendf(nil, "%d %d 0", a.Created, a.Version) }

// LeaseOfSession returns the lease that the file of a session stands for. It returns false for the session of a native
// client, even if its id looks like that of a lease. It is part of the state machine, so it must not follow later
// changes of the format of sessions.
func LeaseOfSession(path string, body []byte) (Lease, bool) {
	name, isSession := strings.CutPrefix(path, "/ctl/session/")
	if !isSession || LeaseNamed(name) == 0 {
		return Lease{}, false
	}
	fields := map[string]string{}
	for line := range strings.Lines(string(body)) {
		field, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		fields[field] = value
	}
	ttl, _ := time.ParseDuration(fields["ttl"])
	l := Lease{ID: LeaseNamed(name), TTL: int64(ttl / time.Second), User: fields["user"], Addr: fields["addr"]}
	_, l.Marked = fields["marked"]
	return l, fields["owner"] == "etcd client"
}
