package render

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"text/template"
	"text/template/parse"
	"time"
)

// Limits of one run of a template. A stored number can decide how often a loop runs.
const (
	maxOutput  = 64 << 20 // bytes of the output, and of a text that a function puts together
	maxRunTime = time.Minute
)

var (
	errTooLarge = fmt.Errorf("the template makes more than %d MiB of text, the limit", maxOutput>>20)
	errTooSlow  = fmt.Errorf("the template runs for more than %.0f seconds, the limit", maxRunTime.Seconds())
)

func checkSize(size int64) error {
	if size > maxOutput {
		return errTooLarge
	}
	return nil
}

// runTemplate returns the output of a template, unless it exceeds a limit or ctx ends.
func runTemplate(ctx context.Context, t *template.Template) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, maxRunTime, errTooSlow)
	defer cancel()
	out := limitedOutput{ctx: ctx}
	err := t.Execute(&out, noData(nil))
	return out.text.Bytes(), err
}

// A limitedOutput ends a template by a failing write, because text/template takes no context.
type limitedOutput struct {
	ctx  context.Context
	text bytes.Buffer
}

func (o *limitedOutput) Write(p []byte) (int, error) {
	if o.ctx.Err() != nil {
		return 0, context.Cause(o.ctx)
	}
	if o.text.Len()+len(p) > maxOutput {
		return 0, errTooLarge
	}
	return o.text.Write(p)
}

// addCheckpoint begins a list with an empty write, so that a limitedOutput can also end a loop that prints nothing.
func addCheckpoint(list *parse.ListNode) {
	list.Nodes = slices.Insert(list.Nodes, 0, parse.Node(&parse.TextNode{NodeType: parse.NodeText, Pos: list.Pos}))
}

// writeGrace is how long a write to a stream may continue after a signal. The write includes -check, which is killed
// after 5 seconds.
const writeGrace = 7 * time.Second

// awaitWrite calls write, and abandons it soon after ctx has ended. Nothing can interrupt a write to a pipe that nobody reads.
func awaitWrite(ctx context.Context, write func() error) error {
	done := make(chan error, 1)
	go func() { done <- write() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-time.After(writeGrace):
		return context.Cause(ctx)
	}
}
