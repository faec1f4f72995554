package bootstrap

import (
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/peer/codec"
)

// A has left at rev 50, when D and E were the voters. E does not answer for ten times the patience.
func TestHostThatLeftDoesNotGiveUpOnUnreachableVoter(t *testing.T) {
	for name, c := range map[string]struct {
		ofC, ofD       codec.Journal
		refuses, waits bool
	}{
		"nobody knows more":        {ofC: journalAt(40), waits: true},
		"another journal is newer": {ofC: journalAt(60)},
		"a voter has its journal":  {ofD: journalAt(50)},
		"no process runs any more": {refuses: true},
	} {
		m := withJournals(t, journalAt(50), journalAt(30), c.ofC, c.ofD, codec.Journal{})
		m.SetSuccessors([]string{"d:1", "e:1"})
		if m.Failed("e:1", nil); c.refuses {
			m.Refused("e:1")
		}
		proposes := false
		for m.now < 10*time.Minute && !proposes {
			proposes = m.until(codec.AssemblePrepare) != nil
		}
		assert.Equal(t, !c.waits, proposes, name)
		assert.Equal(t, c.waits, m.blocker() == "e:1", name)
		assert.Equal(t, c.waits, strings.HasSuffix(m.Remedy(strings.Clone), "doozerd -a a:1,b:1,c:1,d:1"), name)
	}
}
