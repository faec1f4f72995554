package peer

import (
	"io"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/journal/diskmark"
)

// The mark has survived, but the journal may have lost a committed write.
func TestEmptyOrDamagedDiskHasNoIdentity(t *testing.T) {
	mark := diskmark.Mark{ID: "D"}
	intact := HeldJournal{Mark: mark, Cluster: "FIRST"}
	empty := HeldJournal{Mark: mark}
	damaged := HeldJournal{Mark: mark, Cluster: "FIRST", Damage: io.ErrUnexpectedEOF}
	assert.Equal(t, []string{"D", "", ""}, []string{intact.disk(), empty.disk(), damaged.disk()})
}
