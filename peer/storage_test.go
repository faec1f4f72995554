package peer

import (
	"errors"
	"io"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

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

// markReader is a disk of which only the mark is used.
type markReader struct {
	Storage
	read func() (diskmark.Mark, error)
}

func (m markReader) ReadMark() (diskmark.Mark, error) { return m.read() }

// A node that took its mark for missing founded a cluster: all revs jumped, or the data was gone.
func TestSingleNodeNeverTakesAnUnreadMarkForNone(t *testing.T) {
	begin := func(read func() (diskmark.Mark, error)) (stage, error) {
		d := &driver{nodeState: newNodeState(Config{ID: "A", Addr: "a:1", Storage: markReader{read: read}}.withDefaults())}
		d.connect(idleLinks{})
		err := d.begin(0)
		return d.stage, err
	}
	_, err := begin(func() (diskmark.Mark, error) { return diskmark.Mark{}, syscall.EIO })
	assert.T(t, errors.Is(err, syscall.EIO), err)

	synctest.Test(t, func(t *testing.T) {
		first, err := begin(func() (diskmark.Mark, error) {
			<-time.After(10 * markTimeout)
			return diskmark.Mark{ID: "D"}, nil
		})
		_, seeks := first.(*seeking)
		assert.T(t, seeks, first, err)
	})
}
