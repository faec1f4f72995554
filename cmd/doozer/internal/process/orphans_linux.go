package process

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// AdoptOrphans makes this process the parent of each descendant whose parent ends. The caller must reap them.
// It returns false if a sandbox refuses.
func AdoptOrphans() bool { return unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == nil }

// Children returns the children that the first thread of a process has started, without reading the whole table. It
// returns false if the process has ended, or if the system does not tell.
func Children(pid int) (children []int, ok bool) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid))
	if err != nil || !hasTable() || HasEnded(pid, 0) {
		return nil, false
	}
	for field := range strings.FieldsSeq(string(text)) {
		child, _ := strconv.Atoi(field)
		children = append(children, child)
	}
	return children, true
}
