package membership

import (
	"slices"

	"github.com/ha/doozerd/store"
)

var ctlGlob = store.MustParseGlob("/ctl/**")

// Vacate returns the mutations that remove all members of the cluster with this name from a tree. Together with those
// of [Controller.FoundAlone], they keep the number of slots, or raise it to minSlots.
func Vacate(tree *store.Snapshot, name string, minSlots int) (mutations []store.Mutation) {
	slots := rosterOf(tree).slots
	if len(slots) > 0 { // FoundAlone creates one
		first := max(slices.IndexFunc(slots, func(l slot) bool { return l.path == slotPath(0) }), 0)
		slots = slices.Delete(slots, first, first+1)
	}
	for e := range tree.All(ctlGlob) {
		switch {
		case slices.ContainsFunc(slots, func(l slot) bool { return l.path == e.Path }):
			mutations = append(mutations, store.Mutation{Op: store.Set, Path: e.Path, Guard: store.Clobber})
		case e.Path == store.KeeperPath: // without it, nobody would tell a client that the last session has ended
		case IsOfMembers(e.Path, name) && e.Path != "/ctl/err":
			mutations = append(mutations, store.Mutation{Op: store.Del, Path: e.Path, Guard: store.Clobber})
		}
	}
	for k, count := 1, len(slots)+1; count < minSlots; k++ {
		if revOf(tree, slotPath(k)) == store.Missing {
			mutations, count = append(mutations, file{path: slotPath(k)}.create()), count+1
		}
	}
	return mutations
}
