package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/ha/doozerd/client"
)

// health is the part of a node's status that says whether the next host may crash.
type health struct {
	Writable bool     `json:"writable"`
	Trouble  []string `json:"trouble"`
}

// CheckHealth returns an error unless the node takes writes and reports no trouble. Suspended locks do not count: they
// are normal after a revision jump, and no reason to spare the next host.
func CheckHealth(ctx context.Context, cl *client.Client) error {
	text, err := cl.Status(ctx)
	if err != nil {
		return err
	}
	var h health
	if err := json.Unmarshal(text, &h); err != nil {
		return err
	}
	h.Trouble = slices.DeleteFunc(h.Trouble, func(text string) bool { return strings.HasPrefix(text, "locks are suspended") })
	if !h.Writable || len(h.Trouble) > 0 {
		return fmt.Errorf("writable: %v, trouble: %q", h.Writable, h.Trouble)
	}
	return nil
}
