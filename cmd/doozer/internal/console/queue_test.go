package console

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/sys/logbuf"
)

// onStalledConsole runs a test on the fake clock. Standard error blocks until the test reads it.
func onStalledConsole(t *testing.T, test func(t *testing.T, c Console, stderr io.Reader)) {
	synctest.Test(t, func(t *testing.T) {
		read, write := io.Pipe()
		defer read.Close()
		c := Console{Stderr: write, queue: newMessageQueue(write)}
		c.QueueMessages()
		test(t, c, read)
	})
}

// flushAndRead returns what a reader gets who comes back after a pause, while doozer is about to exit.
func flushAndRead(t *testing.T, c Console, stderr io.Reader, pause time.Duration) string {
	go func() {
		c.FlushMessages(t.Context())
		c.Stderr.(io.Closer).Close()
	}()
	time.Sleep(pause) // on the fake clock
	text, err := io.ReadAll(stderr)
	assert.Equal(t, nil, err)
	return string(text)
}

func TestEachStallDelaysOnlyItsFirstMessage(t *testing.T) {
	onStalledConsole(t, func(t *testing.T, c Console, stderr io.Reader) {
		const messages = 100
		for range 2 {
			begun := time.Now()
			for range messages {
				c.Warn("x")
			}
			assert.Equal(t, messagePatience, time.Since(begun)) // on the fake clock
			_, err := io.CopyN(io.Discard, stderr, messages*int64(len("doozer: x\n")))
			assert.Equal(t, nil, err)
			synctest.Wait()
		}
	})
}

func TestSlowPagerGetsEveryMessage(t *testing.T) {
	onStalledConsole(t, func(t *testing.T, c Console, stderr io.Reader) {
		var want strings.Builder
		for i := range 1000 {
			c.Warn("%d", i)
			fmt.Fprintf(&want, "doozer: %d\n", i)
		}
		assert.Equal(t, want.String(), flushAndRead(t, c, stderr, time.Hour))
	})
}

func TestDroppedMessagesAreCounted(t *testing.T) {
	onStalledConsole(t, func(t *testing.T, c Console, stderr io.Reader) {
		for range 5 { // one is being written, and one fits into the queue
			c.Warn("%s", strings.Repeat("x", logbuf.MaxWaiting/2))
		}
		assert.T(t, strings.HasSuffix(flushAndRead(t, c, stderr, 0), "x\ndoozer: standard error was blocked, and has missed 3 messages so far\n"))
	})
}

func TestSignalLimitsTheWaitForTheReader(t *testing.T) {
	for _, untilSignal := range []time.Duration{0, time.Hour} {
		onStalledConsole(t, func(t *testing.T, c Console, _ io.Reader) {
			c.Warn("x")
			ctx, cancel := context.WithTimeout(t.Context(), untilSignal)
			defer cancel()
			begun := time.Now()
			c.FlushMessages(ctx)
			assert.Equal(t, untilSignal+flushPatience, time.Since(begun)) // on the fake clock
		})
	}
}
