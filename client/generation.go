package client

import (
	"context"
	"fmt"
)

// A rev means something only in the cluster that issued it. So whatever began before StartOver must send no request to
// the cluster that the client joins afterwards.
//
// A generation is the time between two calls of StartOver. Each operation, loop and session belongs to the generation in
// which it began, and each connection refuses the generations from before the client joined its cluster. StartOver alone
// ends nothing, because the next server may belong to the same cluster.
type generation = int64

var errLeftCluster = fmt.Errorf("%w: the client has started over", ErrNewCluster)

// generationKey is for contexts within this package. No context that the program gets may have a generation, because the
// program may use that context with another cluster.
type generationKey struct{}

// withGeneration returns a context whose requests belong to g.
func withGeneration(ctx context.Context, g generation) context.Context {
	return context.WithValue(ctx, generationKey{}, g)
}

// generationOf returns the generation of ctx, or else the present one.
func (c *Client) generationOf(ctx context.Context) generation {
	if g, ok := ctx.Value(generationKey{}).(generation); ok {
		return g
	}
	return c.generation.Load()
}

// inOneCluster returns the context for a call or a loop that passes revs from one request to the next.
func (c *Client) inOneCluster(ctx context.Context) context.Context {
	return withGeneration(ctx, c.generationOf(ctx))
}
