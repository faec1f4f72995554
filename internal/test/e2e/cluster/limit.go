package cluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// A Limit is a cgroup whose processes get a part of a processor, as a small container does.
type Limit struct {
	dir     string
	quota   string // the file that has the limit
	unlimit string // its content without a limit
	format  string // its content for a number of microseconds
}

const limitPeriod = 100_000 // microseconds, as in the format of cpu.max

// NewLimit makes a cgroup without a limit. It returns nil if the machine does not allow that.
func NewLimit() *Limit {
	for _, l := range []Limit{
		{dir: "/sys/fs/cgroup/cpu", quota: "cpu.cfs_quota_us", unlimit: "-1", format: "%d"},
		{dir: "/sys/fs/cgroup", quota: "cpu.max", unlimit: "max", format: "%d 100000"},
	} {
		var err error
		if l.dir, err = os.MkdirTemp(l.dir, "doozerd-"); err != nil {
			continue
		}
		if l.Set(100) == nil {
			return &l
		}
		l.Remove()
	}
	return nil
}

// Set limits the processes to so many percent of a processor. 100 stands for no limit.
func (l *Limit) Set(percent int) error {
	text := l.unlimit
	if percent < 100 {
		text = fmt.Sprintf(l.format, percent*limitPeriod/100)
	}
	return l.write(l.quota, text)
}

// Add moves a process, which has no children, to the cgroup.
func (l *Limit) Add(pid int) error { return l.write("cgroup.procs", fmt.Sprint(pid)) }

// Command returns a line for sh that runs in the cgroup. The arguments begin with $0.
func (l *Limit) Command(line string, args ...string) *exec.Cmd {
	line = "echo $$ >" + filepath.Join(l.dir, "cgroup.procs") + " && " + line
	return exec.Command("sh", append([]string{"-c", line}, args...)...)
}

// Prefer gives the processes a high weight, so that they reach their limit beside other work on the machine.
func (l *Limit) Prefer() error {
	if l.quota == "cpu.max" {
		return l.write("cpu.weight", "5000")
	}
	return l.write("cpu.shares", "50000")
}

// write writes to a file of the cgroup. It does not create one, because the directory may be no cgroup.
func (l *Limit) write(name, text string) error {
	f, err := os.OpenFile(filepath.Join(l.dir, name), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

// Remove removes the cgroup, whose processes have ended.
func (l *Limit) Remove() { _ = os.Remove(l.dir) }
