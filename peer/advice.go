package peer

import (
	"fmt"

	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/internal/warning"
)

// adviseOfVoters says so if the number of voters is a bad choice. No text has " voter ", by which scripts count the
// rows of doozer status.
func adviseOfVoters(s *clusterstatus.Status) {
	voters := 0
	for _, m := range s.Members {
		voters += count(m.Voter && m.Addr != "")
	}
	const three = ". Three voters survive the loss of one"
	switch {
	case len(s.Gone) > 0 || len(s.Disks) > voters: // a failure, and no choice
	case voters == 1 && len(s.Journals) > 0:
		s.Warn(warning.Voters, "a single host votes: while it is down, so is the cluster"+three)
	case voters == 1:
		s.Warn(warning.Voters, "a single host votes: when its process exits, the data is lost"+three)
	case voters > 0 && voters%2 == 0:
		s.Warn(warning.Voters, fmt.Sprintf("%d voters tolerate no more failures than %d would: an odd number is better", voters, voters-1))
	}
}

// overload returns the report of [Config.Overload], if there is one.
func (c *Config) overload() []string {
	if c.Overload == nil {
		return nil
	}
	if text := c.Overload(); text != "" {
		return []string{text}
	}
	return nil
}
