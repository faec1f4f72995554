package server

import (
	"fmt"
	"testing"

	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// Members write into /ctl all the time. That must not push the changes of users out of history.
func TestOldRevOutsideCtlStaysReadable(t *testing.T) {
	rig := newRig(t)
	node, client := rig.node, rig.dial()
	set := func(path, body string) int64 {
		return node.store.Apply(store.Mutation{Op: store.Set, Path: path, Guard: store.Clobber, Body: []byte(body)}.Append(nil)).Rev
	}
	old := set("/a", "old")
	set("/a", "new")
	for i := range 2 * node.store.History() {
		set("/ctl/node/A/applied", fmt.Sprint(i))
	}
	tooLate := fails(wire.Response_TOO_LATE)
	for _, r := range []*wire.Request{
		req(GET, withPath("/ctl/node/A/applied"), withRev(old)),
		req(STAT, withPath("/ctl"), withRev(old)),
		req(WALK, withPath("/**"), withOffset(0), withRev(old)),
	} {
		client.roundTrip(r, tooLate)
	}
	value := func(rev int64, body string) *wire.Response {
		return &wire.Response{Tag: ptr[int32](1), Rev: &rev, Value: []byte(body)}
	}
	client.roundTrip(req(GET, withPath("/a"), withRev(old)), value(old, "old"))
	client.roundTrip(req(GET, withPath("/a"), withRev(old+50)), value(old+1, "new"))
	client.roundTrip(req(GETDIR, withPath("/"), withOffset(0), withRev(old)), &wire.Response{Tag: ptr[int32](1), Path: ptr("a")})
	flags, path := int32(wire.FlagSet), "/a"
	for _, glob := range []string{"/a", "/**"} {
		client.roundTrip(req(WAIT, withPath(glob), withRev(old+1)), &wire.Response{Tag: ptr[int32](1), Flags: &flags, Rev: ptr(old + 1), Path: &path, Value: []byte("new")})
	}
	for range node.store.History() + 1 { // unlike pulses, these must not be left out
		set("/ctl/node/A/addr", "")
	}
	client.roundTrip(req(WAIT, withPath("/*/node/**"), withRev(old)), tooLate)
}
