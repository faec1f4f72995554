package job

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/internal/ctl"
)

const (
	// tripsPerTTL is how many round trips to the quorum a short ttl needs to survive the failure of a node.
	tripsPerTTL = 30

	// statusPatience limits the wait for the status, which only serves a warning.
	statusPatience = time.Second
)

// warnOfShortTTL says so if the cluster cannot keep the promise of a ttl below [ctl.MinTTL].
func (j *job) warnOfShortTTL(ctx context.Context) {
	if j.TTL >= ctl.MinTTL {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, statusPatience)
	defer cancel()
	var status clusterstatus.Status
	if body, err := j.client.Status(ctx); err != nil || json.Unmarshal(body, &status) != nil {
		return
	}
	if warning := shortTTLWarning(j.TTL, status.Members); warning != "" {
		j.Console.Warn("%s", warning)
	}
}

// shortTTLWarning returns why a failing node may end a session with this ttl, or "".
func shortTTLWarning(ttl time.Duration, members []clusterstatus.Member) string {
	var trips []time.Duration
	for _, m := range members {
		if !m.Voter {
			continue
		}
		if strings.HasPrefix(m.Version, "1.17.") {
			return fmt.Sprintf("%s runs doozerd %s: until it is upgraded, a failing node may end a holder with -ttl %v, and a dead holder may keep its file as with -ttl %v",
				console.Printable(m.Addr), console.Printable(m.Version), ttl, ctl.MinTTL)
		}
		trips = append(trips, m.RoundTrip)
	}
	if len(trips) == 0 {
		return ""
	}
	slices.Sort(trips)
	trip := trips[len(trips)/2] // the server's own is 0
	if ttl >= tripsPerTTL*trip {
		return ""
	}
	advised := (tripsPerTTL*trip + time.Second - 1).Truncate(time.Second)
	return fmt.Sprintf("a round trip to the quorum takes %v, so a failing node may end a holder with -ttl %v: use at least %v",
		trip.Round(time.Millisecond), ttl, min(advised, ctl.DefaultTTL))
}
