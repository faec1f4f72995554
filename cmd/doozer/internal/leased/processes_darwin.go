package leased

import "os"

// A lastWill is empty, because macOS cannot kill a job when both doozer and its watchdog are dead.
type lastWill []*os.File

func newLastWill() (lastWill, error) { return nil, nil }

func (lastWill) kill(group, command int) {}

// ownProgram returns the path of the program that runs.
func ownProgram() string {
	path, err := os.Executable()
	if err != nil {
		return os.Args[0]
	}
	return path
}
