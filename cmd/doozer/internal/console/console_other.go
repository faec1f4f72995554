//go:build !unix

package console

import (
	"context"
	"io"
	"os"
)

// UntilReaderCloses returns parent: on this system, only a write notices a closed pipe.
func UntilReaderCloses(parent context.Context, _ io.Writer) context.Context { return parent }

// isTerminal takes other character devices for terminals, too.
func isTerminal(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}
