package cluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// namespacesVar tells a process that EnterNamespaces has started it, and with what result.
const namespacesVar = "E2E_YARD"

// The values of namespacesVar.
const (
	namespacesMade    = "ours" // the process has its own namespaces
	namespacesRefused = "none" // the system does not allow them
)

// EnterNamespaces starts this program again in namespaces of its own, for the network, for mounts and for processes.
// There it can make hosts. Nothing that it does to the network has an effect outside, and when it ends, all processes
// end that it has started. If the system does not allow that, EnterNamespaces only returns: see [HaveHosts]. Call it
// first in main.
func EnterNamespaces() error {
	switch os.Getenv(namespacesVar) {
	case namespacesMade:
		return prepareNamespaces()
	case namespacesRefused:
		return nil
	}
	unshare, err := exec.LookPath("unshare")
	if err != nil {
		return nil
	}
	args := []string{"unshare", "--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"}
	if os.Geteuid() != 0 {
		args = append(args, "--map-root-user")
	}
	state := namespacesMade
	trial := append(append([]string{}, args[1:]...), "sh", "-c", "mount -t tmpfs tmpfs /run && mkdir /run/netns && ip link set lo up && "+
		"ip netns add a && ip link add v0 type veth peer name eth0 netns a && ip netns exec a nft list ruleset")
	if exec.Command(unshare, trial...).Run() != nil {
		state = namespacesRefused
	}
	env := append(os.Environ(), namespacesVar+"="+state)
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if state == namespacesRefused {
		return syscall.Exec(self, os.Args, env)
	}
	// The first process of a process namespace must reap orphans, which a shell does.
	args = append(args, "sh", "-c", `"$@"; exit $?`, "sh", self)
	return syscall.Exec(unshare, append(args, os.Args[1:]...), env)
}

// prepareNamespaces mounts what ip netns needs, and starts the loopback interface.
func prepareNamespaces() error {
	for _, step := range [][]string{
		{"mount", "-t", "tmpfs", "tmpfs", "/run"},
		{"mkdir", "-p", "/run/netns"},
		{"ip", "link", "set", "lo", "up"},
	} {
		if out, err := exec.Command(step[0], step[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", strings.Join(step, " "), err, out)
		}
	}
	return nil
}

// HaveHosts reports whether this process can make hosts. If not, nodes run on addresses of the loopback interface, which
// cannot be cut off from each other.
func HaveHosts() bool { return os.Getenv(namespacesVar) == namespacesMade }

// functionsFile returns the path of the shell functions for drills.
func functionsFile() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for ; ; dir = filepath.Dir(dir) {
		file := filepath.Join(dir, "doc", "firedrill.sh")
		if _, err := os.Stat(file); err == nil {
			return file, nil
		}
		if dir == filepath.Dir(dir) {
			return "", errors.New("not inside the repository")
		}
	}
}
