//go:build unix

package process

import "time"

// A process is at work if it reaches one of these rates. An agent that wakes up now and then stays far below both.
const (
	WorkCPUPercent     = 5
	WorkBytesPerSecond = 256 << 10
)

// An identity tells a process from a later one with the same id.
type identity struct {
	pid     int
	started uint64
}

// A Meter tells which processes have been at work since it was started.
type Meter struct {
	begun  time.Time
	before map[identity]usage
}

// StartMeter reads all processes of the host, because it is not known yet which ones will be asked for.
func StartMeter() Meter {
	m := Meter{begun: time.Now(), before: map[identity]usage{}}
	for _, p := range list(anyProcess) {
		m.before[identity{p.PID, p.Started}] = usageOf(p)
	}
	return m
}

// atWork returns those of the processes that have been at work. They must have been read just now.
func (m Meter) atWork(processes []Info) (busy []Info) {
	for _, p := range processes {
		if showsWork(m.before[identity{p.PID, p.Started}], usageOf(p), time.Since(m.begun)) {
			busy = append(busy, p)
		}
	}
	return busy
}

func showsWork(before, after usage, elapsed time.Duration) bool {
	computes := after.cpu-before.cpu >= elapsed/100*WorkCPUPercent
	copies := float64(after.bytes-before.bytes) >= elapsed.Seconds()*WorkBytesPerSecond
	starves := before.isEager && after.isEager // as on an overloaded host
	return computes || copies || starves
}
