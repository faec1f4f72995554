package render

import (
	"os"
	"syscall"
)

// The limits of execve(2).
const (
	pagesOfVariable = 32
	minEnviron      = 128 << 10
	maxEnviron      = 6 << 20
	shareOfStack    = 4
)

// execLimits returns the limits for a program that inherits the stack size of this process.
func execLimits() environLimits {
	limits := environLimits{each: pagesOfVariable * os.Getpagesize(), all: maxEnviron}
	var stack syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_STACK, &stack) == nil {
		limits.all = int(max(min(stack.Cur/shareOfStack, maxEnviron), minEnviron))
	}
	return limits
}
