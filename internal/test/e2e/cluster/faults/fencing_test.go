package faults

import (
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// A step is a write of a holder, with what the storage answers.
type step struct {
	holder   int
	token    int64
	at       time.Duration
	accepted bool
}

func TestStorageFindsHolders(t *testing.T) {
	for name, c := range map[string]struct {
		steps []step
		found string
	}{
		"in turn":             {[]step{{1, 5, 10, true}, {1, 5, 20, true}, {2, 7, 30, true}, {1, 9, 40, true}}, ""},
		"late message":        {[]step{{1, 5, 10, true}, {2, 7, 30, true}, {1, 5, 20, false}}, ""},
		"two at once":         {[]step{{1, 5, 10, true}, {2, 7, 20, true}, {1, 5, 30, false}}, "two holders of /lock at once"},
		"older token later":   {[]step{{1, 7, 10, true}, {2, 5, 20, false}}, "two holders of /lock at once"},
		"one token for two":   {[]step{{1, 5, 10, true}, {2, 5, 20, true}}, "two holders of /lock at once"},
		"stopped, and writes": {[]step{{3, 5, 99, true}, {3, 5, 201, true}}, "still believes"},
		"stopped, and new":    {[]step{{3, 5, 99, true}, {3, 7, 201, true}, {3, 7, 202, true}}, ""},
	} {
		s := newStorage()
		s.stops[3] = stop{100, 200}
		for _, w := range c.steps {
			accepted, _ := s.write(w.holder, message{Lock: "/lock", Token: w.token, Time: w.at})
			assert.Equal(t, w.accepted, accepted, name)
		}
		err := s.check()
		assert.Equal(t, c.found == "", err == nil, name, err)
		assert.T(t, err == nil || strings.Contains(err.Error(), c.found), name, err)
	}
}
