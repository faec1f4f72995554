package web

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/store"
)

func TestHubKeepsLimitedFrames(t *testing.T) {
	h := newHub(historyOf(store.New(10)))
	for rev := range int64(2 * maxKeptFrames) {
		h.add(&frame{From: rev, To: rev + 1}, h.history.Snapshot())
	}
	assert.Equal(t, maxKeptFrames, len(h.frames))
	assert.Equal(t, int64(maxKeptFrames), h.frames[0].From)
}

func TestFrameRateIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTree(t, 100000)
		v := viewOf(t, Config{Node: tr})
		w := openPipe(t, v, "/_/stream")
		for i := range 1000 {
			tr.set(fmt.Sprintf("/f%d", i%7), "x")
			pass(time.Millisecond)
		}
		frames := strings.Count(w.text(), "event: frame")
		assert.T(t, frames >= 18 && frames <= 21, frames)
	})
}
