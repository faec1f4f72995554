package main

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/peer"
)

// The rev of the first attempt is gone, as after a change of servers beside an import.
func TestReadOfThePresentIsRepeatedUntilItHasPrinted(t *testing.T) {
	cluster := startCluster(t, peer.Config{}, false)
	for line, want := range map[string]int{
		"ls /": 2, "show /": 2, "find /": 2, "export / -": 2, "run -env /a true": 2, "ls -r 1 /": 1, "put /a 1": 1, "show /printed": 1,
	} {
		c, err := parse(cluster.env(line, io.Discard))
		assert.Equal(t, nil, err, line)
		attempts := 0
		err = c.withClient(t.Context(), func(context.Context, *client.Client) error {
			if attempts++; strings.HasSuffix(line, "/printed") {
				out := c.bufferedOutput()
				out.WriteString("/printed")
				out.Flush()
			}
			if attempts == 1 {
				return &client.Error{Code: client.TooLate}
			}
			return nil
		})
		assert.Equal(t, []any{want, want == 1}, []any{attempts, errors.Is(err, client.ErrTooLate)}, line)
	}
}
