package console

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/internal/sys/logbuf"
)

// This file keeps a stalled standard error from holding up a command on which others depend.

const (
	// messagePatience is how long a queued message waits for standard error. The wait keeps the message in order with the
	// output of the programs that doozer runs.
	messagePatience = 200 * time.Millisecond

	// flushPatience is how long doozer waits for the reader of standard error after a signal.
	flushPatience = 2 * time.Second
)

// A messageQueue holds the lines that standard error has not taken yet.
type messageQueue struct {
	lines     *logbuf.Writer
	isUsed    atomic.Bool
	isStalled atomic.Bool // the last message has waited in vain
}

func newMessageQueue(stderr io.Writer) *messageQueue {
	q := &messageQueue{lines: logbuf.New(stderr)}
	q.lines.OnDropped(func(dropped uint64) {
		fmt.Fprintf(q.lines, "doozer: standard error was blocked, and has missed %s so far\n", Count(int(dropped), "message"))
	})
	return q
}

// Write queues a message. A stall costs messagePatience once: further messages do not wait until the reader has caught up.
func (q *messageQueue) Write(message []byte) (int, error) {
	isBehind := q.isStalled.Load() && !q.lines.Flush(0)
	n, err := q.lines.Write(message)
	if !isBehind {
		isWritten := q.lines.Flush(messagePatience)
		q.isStalled.Store(!isWritten)
	}
	return n, err
}

// QueueMessages makes all copies of the console queue their messages. The process must call FlushMessages before it exits.
func (c Console) QueueMessages() {
	if c.queue != nil {
		c.queue.isUsed.Store(true)
	}
}

// Messages returns the writer for doozer's own messages. The programs that doozer starts get Stderr.
func (c Console) Messages() io.Writer {
	if c.queue != nil && c.queue.isUsed.Load() {
		return c.queue
	}
	return c.Stderr
}

// FlushMessages waits until standard error has taken all queued messages, because its reader may be a pager. After the end
// of ctx, it waits for at most flushPatience. Nobody may depend on the command any more.
func (c Console) FlushMessages(ctx context.Context) {
	if c.queue == nil {
		return
	}
	select {
	case <-c.queue.lines.Drained():
	case <-ctx.Done():
		c.queue.lines.Flush(flushPatience)
	}
}
