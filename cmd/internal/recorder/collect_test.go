package recorder

import (
	"runtime"
	"testing"

	"github.com/bmizerany/assert"
)

// A sync keeps the only processor of a node, so a link with a vote in its queue must run first. Go's scheduler now and then
// resumes a goroutine at once, so the test counts.
func TestVotesLeaveBeforeSync(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	f := &segmentWriter{recorder: new(recorder)}
	f.wanted.Store(true)
	const writes = 1000
	inTime := 0
	for range writes {
		sent := make(chan struct{}, 1)
		go func() { sent <- struct{}{} }()
		f.collect(t.Context())
		inTime += len(sent)
		<-sent
	}
	assert.T(t, inTime > writes*4/5, inTime)
}
