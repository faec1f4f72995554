package wire

import (
	"context"

	"github.com/ha/doozerd/internal/cause"
)

type claimKey struct{}

// WithClaim returns a context with which package client names a cause in an END, or in the DEL of a session's file.
func WithClaim(ctx context.Context, c cause.Cause) context.Context {
	return context.WithValue(ctx, claimKey{}, c)
}

// ClaimOf returns the cause that WithClaim has added to ctx, or none.
func ClaimOf(ctx context.Context) cause.Cause {
	c, _ := ctx.Value(claimKey{}).(cause.Cause)
	return c
}
