package membership

import (
	"fmt"
	"slices"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/store"
)

// If there are more slots, the first nine that name members count. When one of these members is gone, the next
// one counts.
func TestAtMostNineVoters(t *testing.T) {
	s := store.New(100)
	set := func(path, body string) {
		s.Apply(store.Mutation{Op: store.Set, Path: path, Guard: store.Clobber, Body: []byte(body)}.Append(nil))
	}
	var ids []string
	for k := range consensus.MaxVoters + 2 {
		id := fmt.Sprintf("N%02d", k)
		ids = append(ids, id)
		set(nodePath(id, addrFile), id)
		set(fmt.Sprintf("%s%02d", calDir, k), id)
	}
	assert.Equal(t, ids[:consensus.MaxVoters], rosterOf(s.Snapshot()).voters)
	set(calDir+"03", "")
	assert.Equal(t, slices.Concat(ids[:3], ids[4:consensus.MaxVoters+1]), rosterOf(s.Snapshot()).voters)
}
