package reaper

import (
	"os"
	"os/signal"
	"syscall"
)

// resetIgnoredSignals lets the programs that tests start get SIGHUP and SIGINT. nohup, and a script that runs the tests in the
// background, ignore them, and programs would inherit that. This process still discards them.
func resetIgnoredSignals() {
	for _, s := range []os.Signal{syscall.SIGHUP, syscall.SIGINT} {
		if signal.Ignored(s) {
			signal.Notify(make(chan os.Signal, 1), s)
		}
	}
}
