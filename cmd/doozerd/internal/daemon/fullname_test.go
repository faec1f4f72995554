package daemon

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"
)

func TestFailedLookupOfTheFullNameIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answers, lookups := []string{"", "localhost.", "db1.example.", ""}, 0
		name := rememberFullName(func() string {
			lookups++
			return answers[lookups-1]
		})
		for _, want := range []string{"", "localhost.", "db1.example.", "db1.example."} {
			assert.Equal(t, []string{want, want}, []string{name(), name()})
			time.Sleep(fullNameRetry)
		}
	})
}
