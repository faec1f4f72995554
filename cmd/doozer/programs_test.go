package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/ha/doozerd/cmd/doozer/internal/leased"
	"github.com/ha/doozerd/internal/sys/boottime"
	"github.com/ha/doozerd/internal/test/need"
)

// runLeased runs the program in its arguments with a lease that is renewed until there is a file named over.
func runLeased() {
	const ttl = 10 * time.Second
	var end time.Duration
	remaining := func() time.Duration {
		if _, err := os.Stat("over"); err != nil {
			return ttl
		}
		if end == 0 {
			end = boottime.Now() + ttl/leased.TermShare
		}
		return end - boottime.Now()
	}
	runWithLease(ttl, remaining)
}

func runWithLease(ttl time.Duration, remaining func() time.Duration) {
	e := processEnv()
	c := &call{env: e, options: defaultOptions(e)}
	ctx := leased.UntilSignal(context.Background())
	program := os.Args[1:]
	err := findProgram(program)
	if err == nil {
		err = withStatus(leased.Run(ctx, c.prepare(program), leased.Lease{
			TTL:       ttl,
			Remaining: remaining,
			Warn:      c.Warn,
			Stopping:  func() {},
			Cause:     func() error { return errors.New("time is over") },
			Watchdog:  []string{watchdogCommand().name, ""},
		}))
	}
	os.Exit(report(ctx, e, err))
}

// runBarelyRenewed runs a program whose lease is about to end at its start, and is renewed just afterwards. The
// regular look at the lease would come too late.
func runBarelyRenewed() {
	const ttl = time.Hour
	left := ttl/leased.TermShare + 6*time.Second
	remaining := func() time.Duration {
		defer func() { left = ttl }()
		return left
	}
	runWithLease(ttl, remaining)
}

func init() { programs["barely-renewed"] = runBarelyRenewed }

func init() { programs["ordinary"], programs["foreign"] = ordinary, otherUser }

// condition is [root]: only root can prepare a program that changes its user.
func condition(name string) (bool, error) {
	if name != "root" {
		return false, fmt.Errorf("unknown condition %q", name)
	}
	return need.IsRoot()
}

// ordinary is doozer, which an ordinary user has started.
func ordinary() {
	const nobody = 65534
	if err := syscall.Setuid(nobody); err != nil {
		panic(err)
	}
	main()
}

// otherUser becomes root, as sudo does, and ends when somebody writes to the file pipe.
func otherUser() {
	if err := syscall.Setuid(0); err != nil {
		panic(err)
	}
	if _, err := os.ReadFile("pipe"); err != nil {
		panic(err)
	}
}
