package peer

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

func TestUnreadableJournalNeedsNoSalvage(t *testing.T) {
	for cause, isDamage := range map[error]bool{
		&fs.PathError{Op: "open", Path: "journal", Err: fs.ErrPermission}: false,
		errors.New("a checksum is wrong"):                                 true,
	} {
		s := &seeking{withoutCluster: withoutCluster{&environment{now: time.Minute}}, journal: &HeldJournal{Damage: fmt.Errorf("journal: %w", cause)}}
		_, err := s.next()
		assert.T(t, errors.Is(err, cause), err)
		assert.Equal(t, isDamage, strings.Contains(err.Error(), "salvage"), err)
	}
}
