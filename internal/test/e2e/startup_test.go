package e2e

import (
	"os/exec"
	"regexp"
	"strconv"
	"testing"

	"github.com/bmizerany/assert"
)

// Scripts run one doozer after the other, and lock starts three. So a value that is costly to make, such as a regular expression
// with counts, belongs into a sync.OnceValue. More than half of the limit is taken by the libraries of protobuf.
func TestDoozerAllocatesLittleBeforeMain(t *testing.T) {
	const limit = 500_000 // bytes
	command := exec.Command(bins.Doozer, "-v")
	command.Env = append(Environ(), "GODEBUG=inittrace=1")
	trace, err := command.CombinedOutput()
	assert.Equal(t, nil, err)
	total := 0
	for _, match := range regexp.MustCompile(`(\d+) bytes`).FindAllStringSubmatch(string(trace), -1) {
		bytes, err := strconv.Atoi(match[1])
		assert.Equal(t, nil, err)
		total += bytes
	}
	assert.Tf(t, total > 0 && total < limit, "initialization allocates %d bytes:\n%s", total, trace)
}
