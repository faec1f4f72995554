package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

const (
	maxWatches     = 8
	maxDifferences = 5 // later ones mostly follow from the first
)

// A comparison sends each request to both stores, one request at a time.
type comparison struct {
	generator
	ctx                context.Context
	reference, subject *store
	trace              io.Writer // or nil

	requests    int
	lastStart   int64 // the highest start revision of a watch
	counts      tally
	differences []error
}

// A tally counts requests by kind and outcome, and events.
type tally map[string]int

func (t tally) String() string {
	var b strings.Builder
	for _, what := range slices.Sorted(maps.Keys(t)) {
		fmt.Fprintf(&b, "%7d %s\n", t[what], what)
	}
	return b.String()
}

// compare returns the differences between two empty stores as an error.
func compare(ctx context.Context, reference, subject []string, o options) (counts tally, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c := &comparison{generator: generator{Rand: rand.New(rand.NewPCG(o.seed, 0)), revision: 1}, ctx: ctx, trace: o.trace, counts: tally{}}
	if c.reference, err = connect(ctx, reference); err != nil {
		return nil, err
	}
	if c.subject, err = connect(ctx, subject); err != nil {
		return nil, err
	}
	var weighted []func(*comparison)
	for _, s := range steps {
		weighted = append(weighted, slices.Repeat([]func(*comparison){s.do}, s.weight)...)
	}
	for c.requests < o.requests && len(c.differences) < maxDifferences {
		pick(&c.generator, weighted...)(c)
	}
	if len(c.differences) == 0 {
		c.compareEvents()
	}
	c.counts["requests in all"] = c.requests
	return c.counts, errors.Join(c.differences...)
}

var steps = []struct {
	weight int
	do     func(*comparison)
}{
	{240, func(c *comparison) { c.call(c.rangeRequest()) }},
	{250, func(c *comparison) { c.call(c.put()) }},
	{60, func(c *comparison) { c.call(c.deleteRange()) }},
	{280, func(c *comparison) { c.call(c.txn()) }},
	{40, func(c *comparison) { c.call(c.grant()) }},
	{12, func(c *comparison) { c.call(&pb.LeaseRevokeRequest{ID: c.lease()}) }},
	{20, func(c *comparison) { c.call(&pb.LeaseTimeToLiveRequest{ID: c.lease(), Keys: !c.oneIn(4)}) }},
	{6, func(c *comparison) { c.call(&pb.LeaseKeepAliveRequest{ID: c.lease()}) }},
	{6, func(c *comparison) { c.call(&pb.LeaseLeasesRequest{}) }},
	{15, (*comparison).streamRange},
	{40, (*comparison).changeNode},
	{20, (*comparison).createWatch},
	{2, (*comparison).watchCompacted},
	{4, (*comparison).compact},
}

// both lets both stores answer a request. It returns etcd's answer, or nil if that is an error.
func (c *comparison) both(request proto.Message, ask func(*store) (proto.Message, error)) proto.Message {
	c.requests++
	kind := strings.TrimSuffix(string(proto.MessageName(request).Name()), "Request")
	if c.trace != nil {
		fmt.Fprintf(c.trace, "%d at revision %d: %s %.2000v\n", c.requests, c.revision, kind, request)
	}
	var want, got outcome
	var asked sync.WaitGroup
	asked.Go(func() { want.answer, want.err = ask(c.reference) })
	got.answer, got.err = ask(c.subject)
	asked.Wait()
	if !want.equal(got) {
		c.differ(fmt.Sprintf("%s %.2000v", kind, request), want.String(), got.String())
	}
	if want.err != nil {
		c.counts[kind+": "+status.Convert(want.err).Message()]++
		return nil
	}
	c.counts[kind]++
	c.revision = max(c.revision, revisionOf(want.answer))
	return want.answer
}

type outcome struct {
	answer proto.Message
	err    error
}

// equal reports whether both are the same answer, or the same error of a server.
func (o outcome) equal(other outcome) bool {
	if o.err == nil && other.err == nil {
		return proto.Equal(o.answer, other.answer)
	}
	_, fromServer := status.FromError(o.err)
	return fromServer && o.String() == other.String()
}

func (o outcome) String() string {
	if o.err != nil {
		return o.err.Error()
	}
	return fmt.Sprint(o.answer)
}

// differ records a difference. Of long answers it shows the part where they begin to differ.
func (c *comparison) differ(what, want, got string) {
	const context = 200
	same := 0
	for same < min(len(want), len(got)) && want[same] == got[same] {
		same++
	}
	if same > context {
		want, got = "…"+want[same-context:], "…"+got[same-context:]
	}
	c.differences = append(c.differences, fmt.Errorf("request %d, at revision %d, compacted at %d: %s\n  etcd:    %.600s\n  doozerd: %.600s",
		c.requests, c.revision, c.compacted, what, want, got))
}

func (c *comparison) call(request proto.Message) proto.Message {
	return c.both(request, func(s *store) (proto.Message, error) { return s.call(c.ctx, request) })
}

func (c *comparison) streamRange() {
	r := c.rangeRequest()
	r = &pb.RangeRequest{Key: r.Key, RangeEnd: r.RangeEnd, Limit: r.Limit, Revision: r.Revision, KeysOnly: r.KeysOnly, CountOnly: r.CountOnly} // all that etcd supports
	c.both(r, func(s *store) (proto.Message, error) { return s.callBy(c.ctx, r, s.streamRange) })
}

// changeNode compares all keys at another node. That read is linearizable, so the serializable ones after it must be current, too.
func (c *comparison) changeNode() {
	c.subject.node = c.subject.nodes[c.Int()%len(c.subject.nodes)] // a seed means the same for any number of nodes
	all, _ := c.call(&pb.RangeRequest{Key: []byte(noEnd), RangeEnd: []byte(noEnd)}).(*pb.RangeResponse)
	c.seen = all.GetKvs()
}

func (c *comparison) compact() {
	c.compareEvents() // otherwise timing decides which watches are canceled
	r := &pb.CompactionRequest{Revision: c.someRevision(), Physical: c.oneIn(2)}
	if c.call(r) != nil {
		c.compacted = r.Revision
	}
}

func (c *comparison) watchIDs() []int64 {
	return slices.Sorted(maps.Keys(c.reference.watches.complete))
}

func (c *comparison) createWatch() {
	if len(c.watchIDs()) == maxWatches {
		c.compareEvents()
		for range maxWatches / 2 {
			r := &pb.WatchCancelRequest{WatchId: pick(&c.generator, c.watchIDs()...)}
			c.both(r, func(s *store) (proto.Message, error) { return s.watches.cancel(r) })
		}
	}
	r := c.watch()
	c.lastStart = max(c.lastStart, r.StartRevision)
	c.both(r, func(s *store) (proto.Message, error) { return s.watches.create(r) })
}

func (c *comparison) watchCompacted() {
	r := c.watch()
	if r.StartRevision = c.compacted - 1 - c.Int64N(2); r.StartRevision > 0 {
		c.both(r, func(s *store) (proto.Message, error) { return s.watchCompacted(c.ctx, r) })
	}
}

// compareEvents compares what the watches have got since the last time.
func (c *comparison) compareEvents() {
	if len(c.watchIDs()) == 0 {
		return
	}
	// A new revision tells this report of progress from earlier ones. And etcd sends none before each watch has started.
	for range max(1, c.lastStart-c.revision) {
		c.call(&pb.PutRequest{Key: []byte("progress")})
	}
	c.both(&pb.WatchProgressRequest{}, func(s *store) (proto.Message, error) { return s.watches.catchUp(c.revision) })
	for _, id := range c.watchIDs() {
		want, got := &pb.WatchResponse{Events: c.reference.watches.events[id]}, &pb.WatchResponse{Events: c.subject.watches.events[id]}
		normalizeEvents(want.Events, c.compacted)
		normalizeEvents(got.Events, c.compacted)
		if !proto.Equal(want, got) {
			c.differ(fmt.Sprint("the events of watch ", id), want.String(), got.String())
		}
		c.counts["events"] += len(want.Events)
	}
	clear(c.reference.watches.events)
	clear(c.subject.watches.events)
}
