package etcd

import (
	"testing"

	"github.com/ha/doozerd/internal/test/manual"
)

func TestManualLimits(t *testing.T) {
	manual.Says(t, "reference.md",
		"| connections | "+manual.Number(DefaultMaxConns)+" |",
		"| calls in progress on one connection | "+manual.Number(maxStreams)+" |",
		"| requests that arrive at the same time on one connection | "+manual.Number(MaxReceiving)+" |",
		"| renewals in progress on one connection | "+manual.Number(maxRenewals)+" |",
		"| the header of a request | "+manual.Number(maxHeader>>10)+" KiB |",
		"| the values of a request, and the rest of it | the value limit, and "+manual.Number(requestSlack>>10)+" KiB |",
		"| comparisons or operations in one list of a transaction | "+manual.Number(maxOperations)+" |",
		"| operations in a transaction, with all that are nested in it | "+manual.Number(maxNested)+" |",
		"| an answer | "+manual.MiB(maxAnswer)+" |",
		"| answers that the client has not read, on one connection | "+manual.MiB(maxAnswer)+" | Further ones wait for up to "+manual.Time(unreadTimeout)+".",
		"| watches on one connection | "+manual.Number(MaxWatches)+" |",
		"| changes that wait for one watch | "+manual.MiB(maxQueue)+" |",
		"for changes that this one lacks | "+manual.Number(maxElsewhere-1)+" in a row |",
		"| time until the first bytes of a connection | "+manual.Time(helloTimeout)+" |",
		"| time for the header of a request with JSON | "+manual.Time(headerTimeout)+" |",
		"| time without a request on a connection with JSON | "+manual.Time(idleTimeout)+" |",
		"| time until a client whose machine has vanished is noticed | "+manual.Time(keepAlive+keepAliveTimeout)+" |")
	manual.Says(t, "reference.md", "every "+manual.Time(progressInterval), "steps of "+manual.Number(deleteStep),
		"after "+manual.Time(noQuorumTimeout)+" without", "parts of "+manual.MiB(maxChunk), "reports version "+version)
}
