package leased

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// killWithParent does nothing, because macOS cannot do that. The watchdog does it.
func killWithParent(*syscall.SysProcAttr) {}

// ownProgram returns the path of the program that runs.
func ownProgram() string {
	path, err := os.Executable()
	if err != nil {
		return os.Args[0]
	}
	return path
}

// groupMembers returns the processes of a group that still run, without its leader.
func groupMembers(group int) []groupMember {
	const zombie = 5 // SZOMB
	var members []groupMember
	processes, _ := unix.SysctlKinfoProcSlice("kern.proc.pgrp", group)
	for _, p := range processes {
		if pid := int(p.Proc.P_pid); pid != group && p.Proc.P_stat != zombie {
			members = append(members, groupMember{pid, unix.ByteSliceToString(p.Proc.P_comm[:])})
		}
	}
	return members
}
