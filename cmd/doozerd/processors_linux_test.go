package main

import (
	"testing"

	"github.com/bmizerany/assert"
)

func TestWorkAlarmComesAfterWork(t *testing.T) {
	const work = 5 * noticedWork
	await := workAlarm(work)
	for range 2 {
		before, came := processorTime(), make(chan struct{})
		go func() {
			defer close(came)
			await()
		}()
		for working := true; working; {
			select {
			case <-came:
				working = false
			default:
			}
		}
		assert.T(t, processorTime()-before > work/2) // the kernel counts in ticks
	}
}
