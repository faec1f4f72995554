//go:build !linux

package main

import "time"

// workAlarm returns a function that waits for useInterval: on this system, an idle process measures its work, too.
func workAlarm(time.Duration) (await func()) { return func() { time.Sleep(useInterval) } }
