package explorer

import (
	"hash/maphash"
	"slices"
	"testing"
)

// maxStates keeps a scenario below half a minute. A larger one needs a smaller budget, or fewer ballots.
const maxStates = 1_000_000

// explore searches the slow scenarios, or the others.
func explore(t *testing.T, slow bool) {
	for _, sc := range scenarios {
		if sc.isSlow != slow {
			continue
		}
		t.Run(sc.name, func(t *testing.T) {
			story, states := newWorld(sc).search()
			t.Logf("%d states\n%s", states, story)
			switch {
			case states > maxStates:
				t.Error("the search is incomplete")
			case story != "" && sc.breaks == 0:
				t.Error("a rule is broken")
			case story == "" && sc.breaks != 0:
				t.Error("no state breaks the rule")
			}
		})
	}
}

// A visit says how the search has first reached a state: by which event of which earlier visit.
type visit struct{ from, event int32 }

// search returns the story of a violation, or "". It goes breadth first, so no story is shorter.
//
// Only a hash of each state is kept. With maxStates, two collide in one of 30 million searches.
func (w *world) search() (story string, states int) {
	first := w.firstState()
	seen := map[uint64]bool{maphash.Comparable(w.seed, first): true}
	visits, queue := []visit{{}}, []state{first}
	for at := int32(0); len(queue) > 0 && len(visits) <= maxStates; at++ {
		s := &queue[0]
		queue = queue[1:]
		if violation := w.violation(s); violation != "" {
			return w.tell(pathTo(at, visits), violation), len(visits)
		}
		number := int32(0)
		w.eachEvent(*s, func(_ event, after state) {
			key := maphash.Comparable(w.seed, after)
			if !seen[key] {
				seen[key] = true
				visits = append(visits, visit{at, number})
				queue = append(queue, after)
			}
			number++
		})
	}
	return "", len(visits)
}

// pathTo returns the numbers of the events that lead to a visit.
func pathTo(at int32, visits []visit) (path []int32) {
	for ; at > 0; at = visits[at].from {
		path = append(path, visits[at].event)
	}
	slices.Reverse(path)
	return path
}

// An id stands for a value in a table, so that a state is small. 0 is the zero value.
type id uint32

type table[V comparable] struct {
	ids map[V]id
	all []V
}

func newTable[V comparable]() table[V] {
	var zero V
	return table[V]{map[V]id{zero: 0}, []V{zero}}
}

func (t *table[V]) id(v V) id {
	return remember(t.ids, v, func() id {
		t.all = append(t.all, v)
		return id(len(t.all) - 1)
	})
}

// remember calls compute once for each key. The real code is far slower than the search.
func remember[K comparable, V any](m map[K]V, key K, compute func() V) V {
	v, isKnown := m[key]
	if !isKnown {
		v = compute()
		m[key] = v
	}
	return v
}
