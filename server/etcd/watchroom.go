package etcd

import (
	"context"
	"sync/atomic"

	"github.com/ha/doozerd/internal/memory"
)

// A watchRoom counts the watches of one connection.
type watchRoom struct{ places atomic.Int64 }

// takeWatchRoom takes places among the watches of a connection, and memory of all watches. It returns why there is no
// room, or "".
func (s *service) takeWatchRoom(room *watchRoom, places, bytes int64) (reason string) {
	taken := room.places.Add(places)
	switch {
	case places > 0 && taken > maxWatches:
		reason = "doozerd: too many watches on one connection"
	case taken <= assuredWatches:
		s.watchMemory.Add(bytes)
	case !s.watchMemory.Take(bytes):
		reason = "doozerd: too many watches: those of all clients may take " + memory.Format(s.watchMemory.Limit) + " of memory"
	}
	if reason != "" {
		room.places.Add(-places)
	}
	return reason
}

func (s *service) releaseWatchRoom(room *watchRoom, places, bytes int64) {
	room.places.Add(-places)
	s.watchMemory.Release(bytes)
}

// watchRoomOf returns the room of the connection on which a call has come.
func watchRoomOf(ctx context.Context) *watchRoom {
	if conn := connOf(ctx); conn != nil {
		return &conn.watches
	}
	return &ctx.Value(httpConnKey{}).(httpConn).watches
}
