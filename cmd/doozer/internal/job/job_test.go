package job

import (
	"context"
	"errors"
	"regexp"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/internal/test/manual"
)

// A reader is a terminal on which somebody presses Ctrl-C when there is something to read.
type reader struct {
	read      string
	interrupt context.CancelFunc
}

func (r *reader) Write(p []byte) (int, error) {
	r.read += string(p)
	r.interrupt()
	return len(p), nil
}

// On a terminal, lock says why it does not end with its program.
func TestKeepUntil(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	tty := &reader{interrupt: cancel}
	j := &job{Config: Config{Path: "/lock/cron", Console: console.Console{Stderr: tty, Terminal: console.Terminals{Stderr: true}}}}
	j.keepUntil(ctx, time.Now().Add(-time.Second), nil)
	assert.Equal(t, "", tty.read)
	j.keepUntil(ctx, time.Now().Add(time.Hour), nil)
	assert.T(t, regexp.MustCompile(`^/lock/cron is kept until [0-9:]{8}, as -keep says. Ctrl-C frees it.\n$`).MatchString(tty.read), tty.read)
}

func TestLostError(t *testing.T) {
	j := &job{Config: Config{Path: "/x"}}
	assert.Equal(t, "/x was lost, so the program was ended: the renewal of its session came too late", j.lostError(nil).Error())
	assert.Equal(t, "/x was lost, so the program was ended: somebody has ended the session", j.lostError(client.ErrNoSession).Error())
	refusal := &client.Error{Code: client.Other, Detail: "permission denied", Reason: "user shop has no right to do this"}
	assert.Equal(t, "/x was lost, so the program was ended: OTHER: permission denied: user shop has no right to do this", j.lostError(refusal).Error())
}

// Without a quorum, a further request would outlast -t. This job has no client that could send one.
func TestOutageIsExplainedWithoutARequest(t *testing.T) {
	j := &job{Config: Config{Outage: func() error { return nil }}}
	err := j.explainTimeout(errors.New("no quorum"))
	assert.Equal(t, "wait timeout: nobody can get a lock: no quorum", errors.Unwrap(err).Error())
}

func TestManualLimits(t *testing.T) {
	manual.Section(t, "doozer.1").States("However short", manual.Time(MinAttempt))
}
