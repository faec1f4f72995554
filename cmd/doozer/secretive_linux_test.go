package main

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

func init() { programs["secretive"] = secretive }

// secretive forbids other processes to inspect it, as Linux does for a setgid program. It then creates the file in its
// argument, and idles.
func secretive() {
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		panic(err)
	}
	if err := os.WriteFile(os.Args[1], nil, 0o600); err != nil {
		panic(err)
	}
	time.Sleep(time.Hour)
}
