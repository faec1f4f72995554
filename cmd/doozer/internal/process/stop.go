//go:build unix

package process

import "syscall"

// BeginStop begins an orderly stop. The caller has collected the processes, and has then signalled the group and the
// command, which may be 0. It calls [Tree.StopOrphans] until no process is left.
func (t *Tree) BeginStop(command int) {
	for _, p := range t.found {
		group, _ := syscall.Getpgid(p.PID) // the process may have left just before the signal
		if group == t.group || p.PID == command {
			t.signalled[p.PID] = true
		}
	}
}

// StopOrphans sends SIGTERM to each collected process that has had no signal, and whose parent has ended. A living
// parent ends its own children, because their order may matter: PostgreSQL ends its WAL senders last.
//
// It returns the processes that still run.
func (t *Tree) StopOrphans() []Info {
	left := t.Left()
	isAlive := map[int]bool{}
	for _, p := range left {
		isAlive[p.PID] = true
	}
	for _, p := range left {
		if t.signalled[p.PID] || isAlive[p.Parent] {
			continue
		}
		now, err := Read(p.PID)
		if err == nil && isAlive[now.Parent] { // a supervisor in the tree has adopted the process
			continue
		}
		t.signalled[p.PID] = true
		_ = syscall.Kill(p.PID, syscall.SIGTERM) // fails if it has just ended
	}
	return left
}
