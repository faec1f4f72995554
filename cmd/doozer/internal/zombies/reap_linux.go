package zombies

import (
	"os"
	"os/signal"
	"sync"
	"syscall"
)

// reaping is held while zombies are collected, and while other code needs the status of a child.
var reaping sync.Mutex

// ReapAsInit reaps, from now on, the orphans that doozer inherits as process 1 of a container. They would remain as zombies.
func ReapAsInit() {
	if os.Getpid() != 1 {
		return
	}
	ended := make(chan os.Signal, 1)
	signal.Notify(ended, syscall.SIGCHLD)
	go func() {
		for {
			reapZombies() // a script that has called exec may have left the first ones
			<-ended
		}
	}()
}

// PauseReaping keeps [ReapAsInit] from taking the exit status of a child. Call it before the child starts. Calls must not nest.
// resume reaps before it returns, because the next pause may begin at once and last for long.
func PauseReaping() (resume func()) {
	if os.Getpid() != 1 {
		return func() {}
	}
	reaping.Lock()
	return func() {
		reaping.Unlock()
		reapZombies()
	}
}

func reapZombies() {
	reaping.Lock()
	defer reaping.Unlock()
	for {
		pid, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil)
		if err != syscall.EINTR && pid <= 0 {
			return
		}
	}
}
