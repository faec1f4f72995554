package etcd

import (
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/memory"
)

func TestUnreadHugeAnswerLeavesRoomOnlyForSmallerOnes(t *testing.T) {
	const total = 256 << 20
	answers := newAdmission(&Config{Memory: total}).answers
	fits := func(size int64) bool {
		_, hasRoom := answers.TryEnter(size)
		return hasRoom
	}
	huge := memory.Total(total).EtcdAnswers()
	assert.T(t, fits(huge))
	assert.T(t, !fits(huge))
	assert.T(t, fits(1<<20))
}
