//go:build unix

package process

import (
	"cmp"
	"maps"
	"os"
	"slices"
	"syscall"
	"time"
)

// KillPatience limits how long [Tree.Kill] waits until the processes are gone.
const KillPatience = time.Second

// A Tree is a process group with all descendants of its processes, and with the groups that these lead: timeout and su
// make groups of their own. The calling process never belongs to it.
//
// A process whose parent dies is nobody's descendant any more. So a Tree remembers what it has found, and must
// collect before the first signal. A daemon that has left its group and its parent before that is not found.
//
// Where the system has no table of processes, a Tree finds none. Then signals reach only the group and the command.
type Tree struct {
	group   int
	command int          // belongs to the tree even if it has left the group; 0 once it was looked for
	found   []Info       // the oldest first, so a parent comes before its children
	groups  map[int]bool // that a process of the tree has led

	signalled map[int]bool // the processes that an orderly stop has reached
	inGroups  []Info       // the last result of InGroups
}

// NewTree returns the tree of a group and of the command that was started in it. The command may be 0.
func NewTree(group, command int) *Tree {
	return &Tree{group: group, command: command, groups: map[int]bool{}, signalled: map[int]bool{}}
}

// Collect finds the processes that run now.
func (t *Tree) Collect() []Info {
	isMember := map[int]bool{}
	for _, p := range t.Left() {
		isMember[p.PID] = true
	}
	all := list()
	if len(all) == 0 {
		return nil
	}
	if t.command != 0 {
		isMember[t.command] = true
	}
	t.command = 0 // later, another process may have its id
	t.found = nil
	self := os.Getpid()
	rest := slices.DeleteFunc(all, func(p Info) bool { return p.Ended || p.PID == self })
	for before := -1; len(t.found) > before; {
		before = len(t.found)
		rest = slices.DeleteFunc(rest, func(p Info) bool {
			belongs := isMember[p.PID] || isMember[p.Parent] || p.Group == t.group || t.groups[p.Group]
			if belongs {
				isMember[p.PID] = true
				t.add(p)
			}
			return belongs
		})
	}
	slices.SortStableFunc(t.found, func(a, b Info) int { return cmp.Compare(a.Started, b.Started) })
	return slices.Clone(t.found)
}

// CollectOrphans is Collect for a time when parents may have died already. The caller's parent must have called
// [AdoptOrphans], and must have started the caller before the command.
//
// An orphan belongs to the tree if it has stayed in the caller's session, which a daemon leaves. It also belongs to the
// tree if it is among the command's children: each backend of PostgreSQL has a session of its own.
func (t *Tree) CollectOrphans(children []int) []Info {
	found := t.Collect() // first, so that a parent cannot die unnoticed between the two searches
	self, err := Read(os.Getpid())
	if err != nil || !canAdopt {
		return found
	}
	adopter, err := Read(self.Parent)
	if err != nil || adopter.PID != firstParent {
		return found
	}
	for _, p := range list() {
		isAdopted := p.Parent == adopter.PID && p.Group != adopter.Group && p.Started >= self.Started
		if isAdopted && p.PID != self.PID && (p.Session == self.Session || slices.Contains(children, p.PID)) {
			t.add(p)
		}
	}
	return t.Collect()
}

// firstParent has started this process. The children of a later parent, such as process 1, are strangers.
var firstParent = os.Getppid()

func (t *Tree) add(p Info) {
	t.found = append(t.found, p)
	if p.Group == p.PID {
		t.groups[p.Group] = true
	}
}

// Left returns those of the collected processes that still run. A caller that waits must call it often: the id of an
// empty group may pass to a stranger.
func (t *Tree) Left() []Info {
	maps.DeleteFunc(t.groups, func(group int, _ bool) bool { return syscall.Kill(-group, 0) == syscall.ESRCH })
	t.found = slices.DeleteFunc(t.found, func(p Info) bool { return HasEnded(p.PID, p.Started) })
	return slices.Clone(t.found)
}

// InGroups returns processes that are now in the group, or in a group that a collected process has led. The result is
// empty only if there is none. It does not collect them, so each may still leave and become a daemon.
func (t *Tree) InGroups() []Info {
	t.Left() // forgets empty groups
	self := os.Getpid()
	isOutside := func(p Info) bool { return p.Ended || p.PID == self || p.Group != t.group && !t.groups[p.Group] }
	t.inGroups = slices.DeleteFunc(t.inGroups, func(p Info) bool {
		now, err := Read(p.PID)
		return err != nil || isOutside(now)
	})
	if len(t.inGroups) == 0 { // reading the whole table is slow
		t.inGroups = slices.DeleteFunc(list(), isOutside)
	}
	return slices.Clone(t.inGroups)
}

// Signal collects the processes, and sends each signal once to each of them. The caller gets it, too, if it is in the
// group.
func (t *Tree) Signal(signals ...syscall.Signal) {
	found := t.Collect()
	if t.command != 0 {
		found = append(found, Info{PID: t.command})
	}
	for _, s := range signals {
		_ = syscall.Kill(-t.group, s) // fails if the group is empty
		for _, p := range found {
			group, err := syscall.Getpgid(p.PID)
			if err == nil && group != t.group {
				_ = syscall.Kill(p.PID, s) // fails if it has just ended
			}
		}
	}
}

// Kill kills the processes, also those that start meanwhile, and returns the ones that it has found first. Parents die
// first, or a script would go on with its next line. A process of another user stays.
func (t *Tree) Kill() []Info {
	first := t.Collect()
	t.killFound(first)
	return first
}

func (t *Tree) killFound(first []Info) {
	if t.command != 0 {
		_ = syscall.Kill(t.command, syscall.SIGKILL)
	}
	begun := time.Now()
	for left := first; len(left) > 0; left = t.Collect() {
		isAnyKilled := false
		for _, p := range left {
			err := syscall.Kill(p.PID, syscall.SIGKILL)
			isAnyKilled = isAnyKilled || err != syscall.EPERM
			t.groups[p.PID] = true // p may have made a group since the search; Left forgets an empty one
		}
		if !isAnyKilled || time.Since(begun) > KillPatience {
			break
		}
		time.Sleep(time.Millisecond)
	}
	if t.group != syscall.Getpgrp() {
		_ = syscall.Kill(-t.group, syscall.SIGKILL)
	}
}
