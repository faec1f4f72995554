package e2e

import "testing"

// conformance has what clients and scripts have relied on since 2011. Those called clients do as clients in other languages
// do, with their habits good and bad.
var conformance = map[string]func(*testing.T){
	"wire/framing":               testFraming,
	"wire/unknown verbs":         testUnknownVerbs,
	"wire/verbs":                 testVerbs,
	"wire/cancel":                testCancel,
	"wire/tags":                  testTags,
	"wire/one write per reply ✱": testOneWritePerReply,
	"wire/end of a connection":   testEndOfConnection,

	"revs/guards":  testGuards,
	"revs/reads":   testReadRevs,
	"revs/dense":   testDenseRevs,
	"revs/history": testHistory,

	"paths and globs/paths":     testPaths,
	"paths and globs/bytes":     testPathBytes,
	"paths and globs/globs":     testGlobs,
	"paths and globs/bad globs": testBadGlobs,

	"tree/cases": testTree,
	"tree/order": testOrder,

	"events/cases":            testEvents,
	"events/watch under load": testWatchUnderLoad,

	"access/cases":  testAccess,
	"access/matrix": testAccessMatrix,

	"ctl/cases":                            testCtl,
	"ctl/writable and applied are 7 and 8": testWritableAndApplied,
	"ctl/ids":                              testIDs,
	"ctl/applied goes on":                  testApplied,

	"members/cases": testMembers,
	"members/it answers a WAIT at its first rev":              testWaitAtFirstRev,
	"members/joining a lost majority":                         testJoinsLostMajority,
	"members/it becomes a voter ✱":                            testBecomesVoter,
	"members/one observer for one slot":                       testOneObserverPerSlot,
	"members/attaching by an observer, and by another name ✱": testAttachAnywhere,
	"members/a voter is silent, and was alive ✱":              testEviction,
	"members/the member of an observer dies ✱":                testObserverMovesOn,
	"members/duplicate bodies ✱":                              testDuplicateBodies,
	"members/voters at the DzNS":                              testDzNS,

	"clients/size and body with one read each":    testReadsWithoutALoop,
	"clients/a walk at the rev of an earlier REV": testWalkAtEarlierRev,
	"clients/masters elected":                     testMasters,
	"clients/no unasked-for messages":             testNothingUnasked,
	"clients/a heartbeat by REV":                  testHeartbeat,
	"clients/habits":                              testHabits,
	"clients/tag 0 again after giving up a wait":  testGivenUpWait,
	"clients/each request to the next member":     testRoundRobin,
	"clients/a directory as long as STAT said":    testListedByCount,

	"limits/cases":                       testLimits,
	"limits/-max-unread":                 testUnreadFlag,
	"limits/-send-timeout":               testSendTimeoutFlag,
	"limits/many waits":                  testManyWaits,
	"limits/values as fast as they come": testLargeValues,
}

func TestConformance(t *testing.T) {
	t.Parallel()
	for name, test := range conformance {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}
