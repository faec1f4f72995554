package journal

import "errors"

// ErrOtherCluster keeps a running node from a journal that has taken the place of its own. Members get only the text in
// a report, and recognize the error by it.
var ErrOtherCluster = errors.New("the journal of another cluster has appeared, as on a volume that is mounted late")

// OtherClusterRemedy names the way to each of the two states. A restart in turn would keep the running cluster alive.
const OtherClusterRemedy = "to use the data of that journal, mount all volumes, stop all nodes, and only then start them. " +
	"To keep the data that the nodes have now, unmount that volume"
