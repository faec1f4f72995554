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
