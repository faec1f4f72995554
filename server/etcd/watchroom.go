package etcd

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc/metadata"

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

// watchRoomKey is the metadata by which a call of the gateway finds the room of its HTTP connection.
const watchRoomKey = "doozerd-watch-room"

// shareWatchRoom lets the call that the gateway makes for r use a room, until forget is called.
func (s *service) shareWatchRoom(r *http.Request, room *watchRoom) (forget func()) {
	id := strconv.FormatUint(s.admission.lastID.Add(1), 10)
	r.Header.Set("Grpc-Metadata-"+watchRoomKey, id)
	s.sharedRooms.Store(id, room)
	return func() { s.sharedRooms.Delete(id) }
}

// watchRoomOf returns the room of the connection on which a call has come.
func (s *service) watchRoomOf(ctx context.Context) *watchRoom {
	if conn := connOf(ctx); conn != nil {
		return &conn.watches
	}
	id := strings.Join(metadata.ValueFromIncomingContext(ctx, watchRoomKey), "")
	if room, ok := s.sharedRooms.Load(id); ok {
		return room.(*watchRoom)
	}
	return new(watchRoom) // the request has just ended
}
