package explorer

import (
	"testing"

	"github.com/ha/doozerd/internal/test/need"
)

// A scenario is a cluster, and what may happen to it. A host is a letter from a to f, and a list is a word. At the
// start, the host a has the disk A.
type scenario struct {
	name   string
	isSlow bool   // it takes seconds, or varies a faster one
	listed string // the hosts of the first record

	steps       []step // of the operator: in this order, and each at any moment
	spare       string // further members, which have the list endsWith in -a
	add, remove string // the arguments of doozer member, which runs until it has succeeded
	aliases     string // pairs such as "da": the name d leads to the host a

	ballots    int64 // the highest number of a ballot
	budget           // of the events that need no operator
	slowDisks  bool  // other events happen while a disk stores a promise or a change
	slowEpochs bool  // at each step, a member may or may not take its epoch for merely slow

	tolerates bool   // the cluster also heals without any one host
	endsWith  string // the hosts of the record when the cluster has healed; "" allows any
	copies    string // hosts that the cluster must never list
	waived    rules  // are not checked
	breaks    rules  // the search must find a violation of this rule, and checks no other
}

// A budget says how often something may still happen. A change is the first step of a new list.
type budget struct{ writes, crashes, changes uint8 }

var (
	aWrite  = budget{writes: 1}
	aChange = budget{changes: 1}
)

var scenarios = []scenario{
	// View changes.
	{name: "two ballots", listed: "abc", ballots: 2, budget: aWrite, tolerates: true},
	{
		name: "crash", isSlow: true,
		listed: "abc", ballots: 1, budget: budget{writes: 1, crashes: 1}, slowDisks: true, tolerates: true,
	},
	{
		name: "two ballots and a crash", isSlow: true,
		listed: "abc", ballots: 2, budget: budget{writes: 1, crashes: 1}, tolerates: true,
	},
	{name: "three ballots", isSlow: true, listed: "abc", ballots: 3, budget: aWrite},
	{name: "a slow epoch", listed: "abc", ballots: 1, budget: aWrite, slowEpochs: true, tolerates: true},
	{name: "two slow epochs", isSlow: true, listed: "abc", ballots: 2, budget: aWrite, slowEpochs: true, tolerates: true},
	{
		name: "a slow epoch and a crash", isSlow: true,
		listed: "abc", ballots: 1, budget: budget{writes: 1, crashes: 1}, slowEpochs: true, tolerates: true,
	},

	// "Add, replace or remove a host" in doc/run.md.
	{
		name: "empty disk", listed: "abc", ballots: 1, budget: aChange, endsWith: "abc",
		steps: []step{empty('c')},
	},
	{name: "grow", isSlow: true, listed: "a", spare: "bc", add: "bc", ballots: 2, budget: aChange, endsWith: "abc"},
	{
		name: "grow at the second attempt", isSlow: true,
		listed: "a", spare: "bc", add: "bc", ballots: 2, budget: budget{changes: 2}, endsWith: "abc",
	},
	{
		name: "shrink", isSlow: true,
		listed: "abc", remove: "bc", ballots: 1, budget: budget{writes: 1, changes: 1}, endsWith: "a",
	},
	{
		name: "shrink in two ballots", isSlow: true,
		listed: "abc", remove: "bc", ballots: 2, budget: aChange, endsWith: "a",
	},
	{
		name: "replace", isSlow: true,
		listed: "abc", spare: "d", add: "d", remove: "c", ballots: 1, budget: aChange, tolerates: true, endsWith: "abd",
	},
	{
		name: "replace by restarts", isSlow: true,
		listed: "abc", spare: "d", ballots: 1, budget: aChange, endsWith: "abd",
		steps: []step{stop('c'), restart('a', "abd"), restart('b', "abd")},
	},

	// "Move disks" in doc/moving.md.
	{
		name: "the only disk moves", listed: "a", ballots: 2, budget: aWrite, endsWith: "b",
		steps: []step{move('a', 'b', "b")},
	},
	{
		name:   "one of two disks moves",
		listed: "ab", ballots: 2, budget: budget{writes: 1, changes: 1}, endsWith: "ac",
		steps: []step{move('b', 'c', "ac"), restart('a', "ac")},
	},
	{
		name: "a disk moves", isSlow: true,
		listed: "abc", ballots: 1, budget: budget{crashes: 1, changes: 1}, endsWith: "abd",
		steps: []step{move('c', 'd', "abd")},
	},
	{
		name: "disks move in turn", isSlow: true,
		listed: "abc", ballots: 1, budget: budget{changes: 2}, endsWith: "ade",
		steps: []step{move('c', 'd', "abd"), awaitReady('d'), move('b', 'e', "ade")},
	},
	{
		name: "two disks move", isSlow: true,
		listed: "abc", ballots: 2, budget: aChange, tolerates: true, endsWith: "ade",
		steps: []step{move('b', 'd', "ade"), move('c', 'e', "ade"), restart('a', "ade")},
	},
	{
		name: "all disks move", listed: "abc", ballots: 1, budget: aChange, tolerates: true, endsWith: "def",
		steps: []step{move('a', 'd', "def"), move('b', 'e', "def"), move('c', 'f', "def")},
	},
	{
		name:   "a disk moves beside a dead host",
		listed: "abc", ballots: 1, budget: budget{writes: 1, changes: 1}, endsWith: "abd",
		steps: []step{stop('b'), move('c', 'd', "abd"), restart('a', "abd")},
	},
	{
		name: "a disk moves in a slow epoch", isSlow: true,
		listed: "abc", ballots: 1, budget: aChange, slowEpochs: true, endsWith: "abd",
		steps: []step{move('c', 'd', "abd")},
	},
	{
		name: "two disks change places", listed: "abc", ballots: 1, budget: aChange, endsWith: "abc",
		steps: []step{exchange('b', 'c')},
	},

	// "Rename hosts" in doc/moving.md.
	{
		name: "renamed in turn", isSlow: true,
		listed: "abc", aliases: "da eb fc", ballots: 1, budget: budget{changes: 3}, endsWith: "def",
		steps: []step{move('a', 'd', "def"), awaitReady('d'), move('b', 'e', "def"), awaitReady('e'), move('c', 'f', "def")},
	},
	{
		name: "the old name runs on", isSlow: true, listed: "abc", aliases: "eb fc", ballots: 1, budget: aChange,
		steps: []step{clone('a', 'd', "def")},
	},
	{
		name:   "a clone lists all hosts by other names",
		listed: "abc", aliases: "ea fb gc", ballots: 1, budget: aChange, copies: "d",
		steps: []step{clone('c', 'd', "defg")},
	},

	// "Copied disks" in doc/clones.md.
	{
		name: "a clone has a list of its own", listed: "abc", ballots: 1, budget: aChange, copies: "d",
		steps: []step{clone('c', 'd', "def")},
	},
	{
		name: "a clone lists all hosts", listed: "abc", ballots: 1, budget: aChange, copies: "d",
		steps: []step{clone('c', 'd', "abcd")},
	},
	{
		name: "a clone is adopted", isSlow: true, listed: "abc", ballots: 1, budget: aChange,
		steps: []step{clone('c', 'd', "abd")},
	},
	{
		name: "a second cluster of clones meets the first", isSlow: true,
		listed: "abc", ballots: 1, copies: "de", waived: allRules &^ noCopyCounts,
		steps: []step{clone('b', 'd', "def"), clone('c', 'e', "def")},
	},
	{
		name: "all hosts have clones of one disk", isSlow: true,
		listed: "abc", ballots: 1, budget: aWrite, waived: heals,
		steps: []step{clone('a', 'b', "abc"), clone('a', 'c', "abc")},
	},
	{
		name: "a host has the disk of another cluster", listed: "abc", ballots: 1, budget: aWrite,
		steps: []step{mountForeign('c')},
	},

	// The assumptions of doc/guarantees.md. Each violation shows that one is needed, and that a rule can fail.
	{
		name: "-a names a copy", isSlow: true, listed: "abc", ballots: 1, budget: aWrite, breaks: keepsCommitted,
		steps: []step{clone('c', 'd', "abd"), restart('a', "abd")},
	},
	{
		name: "clients use copies of a quorum", isSlow: true, listed: "abc", ballots: 1, breaks: beginsOnce,
		steps: []step{clone('b', 'd', "def"), clone('c', 'e', "def")},
	},
	{
		name: "a disk is rolled back", listed: "abc", ballots: 1, budget: aWrite, breaks: keepsCommitted,
		steps: []step{rollBack('c')},
	},
	{
		name: "a disk loses what it has synced", listed: "abc", ballots: 1, budget: aWrite, breaks: keepsCommitted,
		steps: []step{loseLastChange('c')},
	},
	{
		name: "a disk moves while its process runs", listed: "abc", ballots: 1, breaks: confirmsOnlyLatest,
		steps: []step{detach('c', 'd', "abd"), restart('a', "abd")},
	},
}

func TestScenarios(t *testing.T) { explore(t, false) }

func TestSlowScenarios(t *testing.T) {
	need.Slow(t)
	explore(t, true)
}
