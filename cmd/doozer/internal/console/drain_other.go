//go:build !linux

package console

import (
	"context"
	"io"
)

// AwaitReader returns at once, because only Linux tells the writer of a pipe how much is unread.
func AwaitReader(context.Context, io.Writer) error { return nil }
