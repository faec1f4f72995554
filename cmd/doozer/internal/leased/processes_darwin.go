package leased

import "os"

// kill does nothing, because macOS cannot send SIGKILL for a pipe. The witness still kills its group.
func (lastWill) kill(group, command int) {}

// ownProgram returns the path of the program that runs.
func ownProgram() string {
	path, err := os.Executable()
	if err != nil {
		return os.Args[0]
	}
	return path
}
