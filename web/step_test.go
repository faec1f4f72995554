package web

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/bmizerany/assert"
	"github.com/ha/doozerd/internal/past"
)

// stepsFrom returns the revs to which steps lead, until there is no further one.
func stepsFrom(t *testing.T, v *View, rev int64, by int) (revs []int64) {
	t.Helper()
	for {
		next := getJSON[stepTarget](t, v, fmt.Sprintf("/_/event?rev=%d&step=%d", rev, by)).Rev
		if next == 0 {
			return revs
		}
		assert.NotEqual(t, rev, next)
		assert.Equal(t, http.StatusOK, get(v, fmt.Sprint("/_/list?dir=/&rev=", next)).Code, next)
		rev = next
		revs = append(revs, rev)
	}
}

func TestStepsSkipPulsesAndTakeWholeTransactions(t *testing.T) {
	const pulse = "/ctl/node/A/applied"
	tr := newTree(t, 100, "/ctl/name", "test", pulse, "", "/a", "rev 3", pulse, "")
	tr.transact("/b", "/c", "/d") // revs 5 to 7
	tr.set(pulse, "")
	tr.del("/a") // rev 9
	tr.set(pulse, "")
	v := viewOf(t, Config{Node: tr})
	assert.Equal(t, []int64{7, 3, 2}, stepsFrom(t, v, 10, -1))
	assert.Equal(t, []int64{7, 3, 2}, stepsFrom(t, v, 9, -1))
	assert.Equal(t, []int64{3, 7, 9}, stepsFrom(t, v, 1, 1))
	assert.Equal(t, http.StatusBadRequest, get(v, "/_/event?rev=3&step=2").Code)
}

func TestStepsEndWhereTheHistoryEnds(t *testing.T) {
	tr := newTree(t, 10)
	for i := range 20 {
		tr.transact(fmt.Sprint("/a", i), fmt.Sprint("/b", i), fmt.Sprint("/c", i))
	}
	assert.Equal(t, []int64{57, 54}, stepsFrom(t, viewOf(t, Config{Node: tr}), 60, -1)[:2])
}

// A steady stream of new files is one command, which may begin anywhere in the journal.
func TestStepBackBesideASteadyWriterNeedsNoJournal(t *testing.T) {
	tr := newTree(t, 1000)
	for i := range 2000 {
		tr.set(fmt.Sprint("/a/", i), "")
	}
	v := viewOf(t, Config{Node: tr})
	v.past = past.New(past.Config{History: past.InStore(tr.store, nil), Journal: "journal", IsOwn: true, Segments: func(string) ([]string, error) {
		t.Error("the journal is read")
		return nil, nil
	}})
	assert.Equal(t, int64(1999), getJSON[stepTarget](t, v, "/_/event?rev=2000&step=-1").Rev)
}

func TestStepsStayInTheirDirectory(t *testing.T) {
	for dir, file := range map[string]string{"/app": "/app/a", "/etcd/kv/:app:*": "/etcd/kv/:app:a"} {
		tr := newTree(t, 100, "/ctl/name", "test", file, "rev 2", "/apple", "", file, "rev 4", "/etcd/kv/:apple", "")
		v := viewOf(t, Config{Node: tr})
		for query, want := range map[string]int64{"rev=5&step=-1": 2, "rev=2&step=1": 4, "rev=4&step=1": 0} {
			assert.Equal(t, want, getJSON[stepTarget](t, v, "/_/event?dir="+dir+"&"+query).Rev, dir, query)
		}
		assert.Equal(t, http.StatusBadRequest, get(v, "/_/event?rev=5&step=-1&dir=app").Code)
	}
}
