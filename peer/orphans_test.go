package peer

import (
	"errors"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/store"
)

// A client left a partitioned node, repeated its write elsewhere, and deleted the file. The file came back with the node.
func TestWriteOfAClientThatHasLeftDoesNotFollowThePartition(t *testing.T) {
	r := newRig(t)
	r.timeout = time.Minute
	r.settle(3, 3)
	a := r.cores["A"]
	write := func(path string, gone chan struct{}) *error {
		result := new(errPending)
		a.propose(proposal{mutation: setting(path, "1").Append(nil), held: weight{count: 1}, gone: gone, done: func(_ store.Event, err error) { *result = err }})
		r.turn()
		return result
	}
	gone := make(chan struct{})
	r.cut["A"] = true
	orphan, patient := write("/orphan", gone), write("/patient", nil)
	close(gone)
	assert.Equal(t, nil, r.set("B", "/x", "1"))
	r.run(quorumSilence*DefaultFillDelay, a.withdrawOrphans) // after a longer time, a snapshot may cover both writes
	r.cut["A"] = false
	r.until("an answer", 2*time.Second, func() bool { return *patient != errPending })
	r.run(time.Second)
	assert.T(t, errors.Is(*orphan, ErrOutcomeUnknown), *orphan)
	assert.Equal(t, []any{nil, "1", ""}, []any{*patient, r.file("B", "/patient"), r.file("B", "/orphan")})
}
