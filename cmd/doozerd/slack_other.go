//go:build !linux

package main

// setTimerSlack does nothing, because only Linux has the setting.
func setTimerSlack() {}
