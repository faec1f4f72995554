package boottime

import (
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

func TestClockGoesOn(t *testing.T) {
	start, before := time.Now(), Now()
	for Now() == before {
	}
	after := Now()
	assert.T(t, after > before, before, after)
	assert.T(t, after-before <= time.Since(start)+time.Millisecond, before, after) // the two clocks differ a little
}

// Linux also reports this clock in /proc/uptime.
func TestClockIsUptime(t *testing.T) {
	const resolution = 10 * time.Millisecond
	before := Now()
	text, err := os.ReadFile("/proc/uptime")
	if os.IsNotExist(err) {
		return // another system
	}
	assert.Equal(t, nil, err)
	after := Now()
	seconds, err := strconv.ParseFloat(strings.Fields(string(text))[0], 64)
	assert.Equal(t, nil, err)
	uptime := time.Duration(seconds * float64(time.Second))
	assert.T(t, before-resolution <= uptime && uptime <= after+resolution, before, uptime, after)
}
