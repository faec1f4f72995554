package membership

import "time"

// All times of this package follow from two settings: the fill delay (F, option -fill) and the eviction timeout (T,
// option -timeout, at least 10 F). The table lists them in the order in which they pass when a member falls silent or
// is asked to stop. The last column holds for F = 100 ms and T = 60 s.
//
//	idleSilence            4 F              0.4 s   a live voter without work is silent for no longer than this
//	liveSilence            10 F             1 s     a voter that is silent for this and a round trip is not expected to answer
//	silenceLimit           10 F, min. 2 s   2 s     then it no longer counts for a majority, and Status reports it
//	reportInterval         T/8              7.5 s   voters tell each other whom they hear
//	freshReport            2 reports        15 s    a report is valid for this long, so one may get lost
//	unreportedLimit        see below        24.5 s  then Status reports an observer that no voter hears
//	Config.Timeout         T                60 s    then a majority evicts the voter, or removes the observer
//
//	requestDelay           3 F              0.3 s   a request to another member is repeated after this
//	foundDelay             10 F             1 s     the next voter writes the first files of a cluster if they are missing
//	askInterval            0.5 s            0.5 s   an isolated node asks the next process for a snapshot
//	isolatedAfter          10 s             10 s    a voter that hears others, and no majority, does so, too
//
//	joiningPause           2 s              2 s     a leaving node is needed for this long after a joining process asked
//	turnWait               7 s              7 s     a leaving node no longer waits for a silent one that leaves before it
//	maxLeave               8 s              8 s     a leaving node stops, even if others still need it
//	maxLeaveWhileJoining   60 s             60 s    the same, while processes are joining
//	lastCopyKept           60 s             60 s    the same, if nobody else may have the data, and this node has no journal
//
// Container runtimes kill a process 10 seconds after they asked it to stop. maxLeave leaves 2 of them for clients to
// take their answers.
const (
	// In fill delays.
	idleSilence  = 4
	liveSilence  = 10
	requestDelay = 3
	foundDelay   = 10

	minSilenceLimit   = 2 * time.Second
	reportsPerTimeout = 8
	askInterval       = 500 * time.Millisecond
	isolatedAfter     = 10 * time.Second

	joiningPause         = 2 * time.Second
	turnWait             = 7 * time.Second
	maxLeave             = 8 * time.Second
	maxLeaveWhileJoining = 60 * time.Second
	lastCopyKept         = 60 * time.Second

	// A voter is distant if its round trip to a majority is distantFactor times that of this node, and as many fill delays.
	distantFactor = 3

	// upstreamSwitches is how many times an observer may have to look for another voter to follow before it hears
	// one that has a majority. Each switch takes up to silenceLimit.
	upstreamSwitches = 2
)

// silenceLimit returns the silence after which a member no longer counts as heard.
func (c *Controller) silenceLimit() time.Duration {
	return max(minSilenceLimit, liveSilence*c.config.FillDelay)
}

// reportInterval returns the time between two reports of a voter.
func (c *Controller) reportInterval() time.Duration { return c.config.Timeout / reportsPerTimeout }

// freshReport returns how long a report of another voter is valid.
func (c *Controller) freshReport() time.Duration { return 2 * c.reportInterval() }

// unreportedLimit returns for how long a live observer may go without a report. When it switches to another voter, the
// last report of the old one may be missing, the first report of the new one may get lost, and the switch takes up to
// silenceLimit.
func (c *Controller) unreportedLimit() time.Duration { return 3*c.reportInterval() + c.silenceLimit() }
