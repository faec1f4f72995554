package access_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/internal/test/threshold"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

func oneOf(r *rand.Rand, list ...string) string { return list[r.IntN(len(list))] }

// randomKey returns a key that is often the prefix of another one, or the queue of another one. Some need compact names.
func randomKey(r *rand.Rand) string {
	key := oneOf(r, "a", "a", "/a", "b", "\x00")
	for range r.IntN(3) {
		key += oneOf(r, "a", "/", ".line", ".line", ":", "\xff", strings.Repeat(" ", 700))
	}
	return key
}

func randomKeyPath(r *rand.Rand) string {
	path, _ := etcdfile.Path([]byte(randomKey(r)))
	return path
}

func randomPath(r *rand.Rand) string {
	if r.IntN(6) == 0 {
		return oneOf(r, "/a/a", "/a.line/x", "/ab", "/b", "/etcd/moved", "/etcd/kva", "/etcd/kv.line/x")
	}
	path := randomKeyPath(r)
	if r.IntN(5) == 0 {
		path = etcdfile.AboutPath(path)
	}
	return path + oneOf(r, "", "", "", "%", "%%", "%41", "%3a", "%2", "/x", "/y/z", ".line/x", "%.line/x", "/x.line/y")
}

func randomRule(r *rand.Rand) access.Rule {
	key := randomKey(r)
	rule := access.Rule{Key: []byte(key), Read: true}
	switch r.IntN(7) {
	case 0:
		return reads(oneOf(r, "/a", "/a", "/a/a", "/", "/etcd", "/etcd/kv"))
	case 1:
		return reads(randomPath(r))
	case 2:
		rule.End = []byte(oneOf(r, "\x00", randomKey(r)))
	case 3, 4, 5:
		rule.End = []byte(key)
		rule.End[len(key)-1]++
	}
	return rule
}

// rightsIn adds a user with these rules to a store.
func rightsIn(s *store.Store, rules []access.Rule) *access.Rights {
	u := access.User{Stamp: "S", Name: "team", Rules: rules}
	token := u.NewToken()
	s.Apply(store.Mutation{Op: store.Set, Path: access.UserPath(u.Name), Guard: store.Clobber, Body: u.Marshal()}.Append(nil))
	a := access.New(access.Config{Store: s, RWSecret: "rw", ROSecret: "ro"})
	return a.Caller("10.0.0.1:1", a.BySecret(token)).Rights()
}

func pathsOutsideCtl(tree *store.Snapshot) (paths []string) {
	for file := range tree.Without("/ctl").Files(0) {
		paths = append(paths, file.Path)
	}
	return paths
}

func TestViewHasExactlyTheFilesThatSeesAllAllows(t *testing.T) {
	crossed := threshold.Require(t, "index of keys", "only keys", "fanout", "maxFilePrefix", "compactFrom", "queue")
	for seed := range uint64(150) {
		r, s := rand.New(rand.NewPCG(seed, 1)), store.New(1)
		if seed%3 > 0 {
			s.Apply(store.RaiseLevel().Append(nil))
		}
		for range []int{5, 40, 300}[r.IntN(3)] {
			path := randomPath(r)
			if seed%3 == 2 && r.IntN(50) > 0 {
				path = randomKeyPath(r)
			}
			s.Apply(store.Mutation{Op: store.Set, Path: path, Guard: store.Clobber}.Append(nil)) // a file or a directory may be in the way
		}
		crossed.Note("index of keys", s.Snapshot().HasLevel3())
		for range 6 {
			rules := []access.Rule{randomRule(r), randomRule(r), randomRule(r)}[r.IntN(3):]
			rules = slices.DeleteFunc(rules, func(rule access.Rule) bool { return rule.Validate() != nil })
			rights := rightsIn(s, rules)
			assert.Equal(t, "team", rights.User())
			seen := checkView(t, rights, s.Snapshot(), fmt.Sprint("seed ", seed))
			crossed.Note("fanout", len(seen) > 32)
			crossed.Note("only keys", seed%3 == 2 && len(seen) > 0)
			crossed.Note("maxFilePrefix", len(rules) == 1 && len(rules[0].Key) > 128 && len(seen) > 0)
			for _, path := range seen {
				crossed.Note("compactFrom", rules[0].Path == "" && len(rules) == 1 && strings.Contains(path, "%%"))
				crossed.Note("queue", rules[0].Path == "" && len(rules) == 1 && strings.Contains(path, ".line/"))
			}
		}
	}
}

// checkView also checks the shortcuts with which a server does without the view. It returns the visible paths.
func checkView(t *testing.T, rights *access.Rights, tree *store.Snapshot, where string) (seen []string) {
	view := rights.View(tree)
	for _, path := range pathsOutsideCtl(tree) {
		_, rev, _ := view.Get(path)
		assert.Equal(t, rights.SeesAll(path), rev != store.Missing, where, path)
		if rev != store.Missing {
			seen = append(seen, path)
			continue
		}
		dir := path[:strings.LastIndexByte(path, '/')]
		assert.T(t, !rights.SeesAllOf(store.MustParseGlob(dir+"/*")), where, path)
		assert.T(t, !rights.SeesAllAt(tree, dir), where, path)
	}
	assert.T(t, slices.Equal(seen, pathsOutsideCtl(view)), where)
	return seen
}

func TestRightToKeysShowsNoDirectoryOfTheSameName(t *testing.T) {
	c := newCluster(t)
	rev := c.set("/etcd/kv/app/password", "hidden", "")
	for name, end := range map[string]string{"key": "", "prefix": "apq"} {
		native := c.dial(c.grant(name, access.Rule{Key: []byte("app"), End: []byte(end), Read: true}))
		for verb, path := range map[wire.Request_Verb]string{wire.Request_WALK: "/etcd/**", wire.Request_GETDIR: "/etcd/kv/app"} {
			r := native.call(&wire.Request{Verb: verb.Enum(), Path: &path, Rev: &rev, Offset: new(int32(0))})
			assert.T(t, r.ErrCode != nil && r.Path == nil, name, r)
		}
	}
}
