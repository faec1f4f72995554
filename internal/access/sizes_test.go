package access

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/test/threshold"
	"github.com/ha/doozerd/store"
)

// teamOf returns a user who may use /own, and a function that gives the user another path instead.
func teamOf(s *store.Store) (team *Caller, move func(path string)) {
	u := User{Stamp: "S", Name: "team"}
	token := u.NewToken()
	move = func(path string) {
		u.Rules = []Rule{{Path: path, Read: true, Write: true}}
		s.Apply(store.Mutation{Op: store.Set, Path: UserPath(u.Name), Guard: store.Clobber, Body: u.Marshal()}.Append(nil))
	}
	move("/own")
	a := New(Config{Store: s, RWSecret: "rw", ROSecret: "ro"})
	return a.Caller("10.0.0.1:1", a.BySecret(token)), move
}

// A user gets its own events of each transaction, with More in all but the last, however many hidden ones are between.
func TestVisibleEventsOfMixedSizes(t *testing.T) {
	crossed := threshold.Require(t, "historyStep", "MaxEventsAtOnce")
	keys := store.MustParseGlob("/etcd/**")
	for seed := range uint64(6) {
		r, s := rand.New(rand.NewPCG(seed, 2)), store.New(1<<16)
		s.Apply(store.RaiseLevel().Append(nil))
		team, _ := teamOf(s)
		var want, got []store.Event
		for range 4 {
			puts, first := keyspace.Do(), len(want)
			for range 3 {
				dir := []string{"/own/", "/hidden/"}[r.IntN(2)]
				for range []int{1, 3, 700, store.MaxEventsAtOnce}[r.IntN(4)] {
					key := keyspace.Range{Key: fmt.Append(nil, dir, len(puts.Then))}
					puts.Then = append(puts.Then, keyspace.Op{Kind: keyspace.Put, Range: key})
					if dir == "/own/" {
						want = append(want, store.Event{Rev: s.Snapshot().Rev() + int64(len(puts.Then)), More: true})
					}
				}
			}
			if len(want) > first {
				want[len(want)-1].More = false
			}
			assert.Equal(t, nil, s.Apply(puts.Append(nil)).Err)
			crossed.Note("MaxEventsAtOnce", len(puts.Then) > store.MaxEventsAtOnce)
		}
		for next, newest := int64(1), s.Snapshot().Rev(); next <= newest; {
			events, after, err := team.Tree().Events(keys, next, newest, 1000)
			assert.Equal(t, nil, err)
			got, next = append(got, events...), after
		}
		assert.T(t, slices.EqualFunc(want, got, func(a, b store.Event) bool { return a.Rev == b.Rev && a.More == b.More }), seed)
		last := int64(0)
		for _, e := range want {
			crossed.Note("historyStep", (e.Rev-last)*int64(len("/etcd/kv/:hidden:")) > historyStep)
			_, err := team.Tree().Wait(keys, last+1, func(found store.Event, _ error) { last = found.Rev })
			assert.T(t, err == nil && last == e.Rev, seed, e.Rev, last)
		}
	}
}

func TestRightsAreTheSameAfterCachesWereCleared(t *testing.T) {
	crossed := threshold.Require(t, "maxAccounts", "manyKeys", "maxCheckedLeases")
	r := rand.New(rand.NewPCG(1, 3))
	team, move := teamOf(store.New(1))
	rights := team.Rights()
	for lease := range int64(4 * maxCheckedLeases) {
		keys := slices.Repeat([]*keyspace.Key{{Key: []byte("/own/a")}}, manyKeys-2+r.IntN(4))
		last := []string{"/own/b", "/hidden"}[r.IntN(2)]
		keys = append(keys, &keyspace.Key{Key: []byte(last)})
		for range 2 {
			assert.Equal(t, strings.HasPrefix(last, "/own/"), rights.MayWriteLeaseKeys(lease, slices.Values(keys)))
		}
		crossed.Note("manyKeys", len(keys) >= manyKeys)
		crossed.Note("maxCheckedLeases", rights.user.checkedLeases.added.Load() > maxCheckedLeases)
	}
	added := &team.authority.accounts.added
	added.Store(maxAccounts - 10)
	for range 100 {
		path := []string{"/own", "/other"}[r.IntN(2)]
		move(path)
		assert.Equal(t, path == "/own", team.Rights().MayWrite("/own/a"))
		crossed.Note("maxAccounts", added.Load() > maxAccounts)
	}
}
