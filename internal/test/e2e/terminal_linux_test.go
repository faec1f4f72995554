package e2e

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"unsafe"

	"github.com/bmizerany/assert"
)

// Keys that stop what a terminal shows, and let it go on.
const ctrlS, ctrlQ = "\x13", "\x11"

// terminal returns a new one: the side of the person before it, and that of the
// processes in it.
func terminal(t *testing.T) (person, processes *os.File) {
	t.Helper()
	person, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	assert.Equal(t, nil, err)
	t.Cleanup(func() { person.Close() })
	var number, unlocked int32
	control(t, person, syscall.TIOCGPTN, &number)
	control(t, person, syscall.TIOCSPTLCK, &unlocked)
	processes, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	assert.Equal(t, nil, err)
	t.Cleanup(func() { processes.Close() })
	return person, processes
}

func control(t *testing.T, f *os.File, request uintptr, arg *int32) {
	t.Helper()
	raw, err := f.SyscallConn()
	assert.Equal(t, nil, err)
	err = raw.Control(func(fd uintptr) {
		_, _, errno := syscall.Syscall(syscall.SYS_IOCTL, fd, request, uintptr(unsafe.Pointer(arg)))
		assert.Equal(t, syscall.Errno(0), errno)
	})
	assert.Equal(t, nil, err)
}

// in makes the terminal the one that c is controlled by.
func in(terminal *os.File, c *exec.Cmd) {
	c.Stdin, c.Stdout, c.Stderr = terminal, terminal, terminal
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
}

// Somebody types Ctrl-S into the terminal of a node, and then closes it.
func TestTerminalStopsAndCloses(t *testing.T) {
	person, processes := terminal(t)
	p := newProcess(t, nil)
	in(processes, p.cmd)
	_, err := io.WriteString(person, ctrlS)
	assert.Equal(t, nil, err)
	p.begin(t)
	processes.Close()
	p.await(t, "/readyz")
	p.serves(t)
	person.Close()
	p.serves(t)
	p.end(t, syscall.SIGTERM)
}

// A shell runs a node in the background of a terminal that lets only the foreground
// write.
func TestTerminalOfTheForegroundOnly(t *testing.T) {
	person, processes := terminal(t)
	go io.Copy(io.Discard, person)
	p := newProcess(t, nil)
	pidFile := filepath.Join(t.TempDir(), "pid")
	p.runBy("/bin/sh", "-c", `set -m; stty tostop; "$@" & echo $! >"$0"; wait $!`, pidFile)
	in(processes, p.cmd)
	p.begin(t)
	var pid int
	eventually(t, "the shell has started the node", func() bool {
		text, _ := os.ReadFile(pidFile)
		_, err := fmt.Sscanln(string(text), &pid)
		return err == nil
	})
	node, err := os.FindProcess(pid)
	assert.Equal(t, nil, err)
	t.Cleanup(func() { node.Kill() })
	p.await(t, "/readyz")
	p.serves(t)
	assert.Equal(t, nil, node.Signal(syscall.SIGTERM))
	p.end(t)
}

// The log is a file on a full disk.
func TestLogOnAFullDisk(t *testing.T) {
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	assert.Equal(t, nil, err)
	defer full.Close()
	p := launch(t, full)
	p.awaitDropped(t)
	p.serves(t)
	p.end(t, syscall.SIGTERM)
}
