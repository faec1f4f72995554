package faults

import "github.com/ha/doozerd/internal/test/e2e"

// ServerFaults are those that a client must survive at its own server, which is host 1 of [ServerSite]. Afterwards, the second
// member still works.
var ServerFaults = []Fault{
	Killed(Host(1)).Named("killed"),
	Frozen(Host(1)).Named("frozen"),
	Partitioned(Host(1)).Named("partitioned"),
	Deaf(Host(1)).Named("deaf to its peers"),
	Mute(Host(1)).Named("mute to its peers"),
	Killed(Host(1)).And(Partitioned(Host(1))).Then(Start(Host(1))).Named("starting"),
	{Name: "replaced", Inject: func(s *Site, _ []int) (err error) {
		for n := s.Size; n > 0 && err == nil; n-- {
			err = s.Replace(n, n+s.Size)
		}
		return err
	}},
}

// ServerSite starts a cluster for one of [ServerFaults].
func ServerSite(bins e2e.Binaries, storage Storage) (*Site, error) {
	return StartSite(bins, Spec{Size: 3, Spares: 3, Storage: storage})
}
