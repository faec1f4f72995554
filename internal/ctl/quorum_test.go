package ctl

import (
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

const joint = "mode on\nidentity C\nsince 7\nstarted a:1 b:1 c:1\ndisk A a:1\ndisk B b:1\ndisk C c:1\nnext A a:1\nnext D d:1\n"

func TestQuorumRecord(t *testing.T) {
	assert.Equal(t, joint, ParseQuorum(joint).String())
	for _, change := range [][2]string{{"mode on", "mode x"}, {"identity C\n", ""}, {"since 7", "since x"}, {"disk B", "disk A"}, {"D d:1", "D"}} {
		assert.Equal(t, Quorum{}, ParseQuorum(strings.Replace(joint, change[0], change[1], 1)), change)
	}
}

func TestQuorumOfBothLists(t *testing.T) {
	q := ParseQuorum(joint)
	for want, revs := range map[int64]map[string]int64{2: {"A": 9, "B": 2, "D": 9}, 3: {"A": 9, "B": 9, "C": 9, "D": 3}} {
		assert.Equal(t, want, q.Reached(func(d Disk) int64 { return revs[d.ID] }))
	}
	for disks, want := range map[string]int{"ABCD": 0, "ABC": -1, "AD": -1} {
		assert.Equal(t, want, q.Spare(func(d Disk) bool { return strings.Contains(disks, d.ID) }), disks)
	}
}

func FuzzParseQuorum(f *testing.F) {
	f.Add(joint)
	f.Fuzz(func(t *testing.T, body string) {
		if q := ParseQuorum(body); len(q.String()) <= MaxQuorumBytes {
			assert.Equal(t, q, ParseQuorum(q.String()))
		}
	})
}
