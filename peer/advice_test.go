package peer

import (
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/clusterstatus"
)

func TestAdviceOnTheNumberOfVoters(t *testing.T) {
	for _, tt := range []struct {
		voters, journals, gone, disks int
		want                          string
	}{
		{voters: 1, want: "a single host votes: when its process exits, the data is lost. Three voters survive the loss of one"},
		{voters: 1, journals: 1, want: "a single host votes: while it is down, so is the cluster. Three voters survive the loss of one"},
		{voters: 4, want: "4 voters tolerate no more failures than 3 would: an odd number is better"},
		{voters: 2, gone: 1},
		{voters: 2, disks: 3}, // after a restart, nobody knows the former voter of the missing host
		{voters: 3},
	} {
		s := &clusterstatus.Status{
			Members:  []clusterstatus.Member{{Addr: "observer:1"}},
			Journals: make([]clusterstatus.Journal, tt.journals),
			Gone:     make([]clusterstatus.GoneVoter, tt.gone),
			Disks:    make([]clusterstatus.Disk, tt.disks),
		}
		for range tt.voters {
			s.Members = append(s.Members, clusterstatus.Member{Addr: "host:1", Voter: true})
		}
		adviseOfVoters(s)
		assert.Equal(t, tt.want, strings.Join(s.Advice, "\n"))
	}
}
