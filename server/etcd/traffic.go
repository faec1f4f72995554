package etcd

import (
	"path"
	"sync/atomic"
	"time"
)

// Times records the latency of writes and barriers, as in package server.
type Times interface {
	Wrote(begin time.Time, refusal, err error)
	Passed(begin time.Time, err error)
}

type noTimes struct{}

func (noTimes) Wrote(time.Time, error, error) {}
func (noTimes) Passed(time.Time, error)       {}

// Traffic counts what a server has done since it started.
type Traffic struct {
	Conns    int               // open connections
	Refused  uint64            // connections closed at once, because there were too many
	Cut      uint64            // connections closed because the client did not read
	Requests map[string]uint64 // by call, such as "etcd.Put"
}

// otherCalls is the key in Traffic.Requests for all calls that this package does not implement.
const otherCalls = "etcd.other"

// connCounters count the connections of a server.
type connCounters struct {
	open         atomic.Int64
	refused, cut atomic.Uint64
}

// requestCounters count requests, also those on streams, by the full name of their method. The map does not change.
type requestCounters map[string]*atomic.Uint64

func newRequestCounters() requestCounters {
	c := requestCounters{otherCalls: new(atomic.Uint64)}
	for method := range methods {
		c[method] = new(atomic.Uint64)
	}
	return c
}

func (c requestCounters) of(method string) *atomic.Uint64 {
	if counter, ok := c[method]; ok {
		return counter
	}
	return c[otherCalls]
}

// Traffic returns the counters. Any goroutine may call it.
func (s *Server) Traffic() Traffic {
	t := Traffic{Conns: int(s.conns.open.Load()), Refused: s.conns.refused.Load(), Cut: s.conns.cut.Load(), Requests: map[string]uint64{}}
	for method, counter := range s.service.requests {
		if method != otherCalls {
			method = "etcd." + path.Base(method)
		}
		t.Requests[method] += counter.Load()
	}
	return t
}
