package store

import "bytes"

// LevelKeys is level 3: etcd's keys with attributes, users, and the disk quorum as the only authority.
const LevelKeys = 3

// LevelPath is the file that records level 3. The level is data, so snapshots, journals and backups carry it.
const LevelPath = "/ctl/level"

// levelBody is more than a number, because earlier releases let clients write a file of this name.
const levelBody = "3: members need doozerd 1.3.0 or later\n"

// RaiseLevel returns the mutation that raises a tree to level 3. The level holds from the next mutation on. Applying
// it again does no harm.
func RaiseLevel() Mutation {
	return Mutation{Op: Set, Path: LevelPath, Guard: Clobber, Body: []byte(levelBody)}
}

var encodedRaise = RaiseLevel().Append(nil)

// IsRaise reports whether an encoded mutation is that of [RaiseLevel].
func IsRaise(mutation []byte) bool { return bytes.Equal(mutation, encodedRaise) }

// RaisesLevel reports whether e is the result of [RaiseLevel], or the file that it has written.
func (e *Event) RaisesLevel() bool { return e.Path == LevelPath && string(e.Body) == levelBody }

// HasLevel3 reports whether the tree is at [LevelKeys].
func (s *Snapshot) HasLevel3() bool {
	e := s.find(LevelPath)
	return e != nil && !e.isDir() && string(e.body.bytes()) == levelBody
}

// LevelTickets is level 4: envelopes with tickets.
const LevelTickets = 4

// Level4Path is the file that records level 4. [LevelPath] stays as it is, because clients of 1.16.0 compare its body.
const Level4Path = "/ctl/level4"

const level4Body = "4: members need doozerd 1.17.0 or later\n"

// RaiseToLevel4 returns the mutation that raises a tree from level 3 to level 4. Applying it again does no harm.
func RaiseToLevel4() Mutation {
	return Mutation{Op: Set, Path: Level4Path, Guard: Clobber, Body: []byte(level4Body)}
}

// RecordsLevel4 reports whether a file is the one that [RaiseToLevel4] writes.
func RecordsLevel4(path string, body []byte) bool {
	return path == Level4Path && string(body) == level4Body
}

// HasLevel4 reports whether the tree is at [LevelTickets].
func (s *Snapshot) HasLevel4() bool {
	body, _, _ := s.Get(Level4Path)
	return RecordsLevel4(Level4Path, body)
}

// Level returns the level that the tree records: [LevelTickets], [LevelKeys], or 0 for a lower one.
func (s *Snapshot) Level() int {
	switch {
	case !s.HasLevel3():
		return 0
	case s.HasLevel4():
		return LevelTickets
	}
	return LevelKeys
}

// hasTicketEnvelope reports whether an encoded mutation has an envelope of [LevelTickets]. A store applies it at any level.
func hasTicketEnvelope(mutation []byte) bool {
	return len(mutation) > 0 && mutation[0] == ticketVersion
}
