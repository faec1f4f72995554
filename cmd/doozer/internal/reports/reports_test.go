package reports

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/ctl"
)

var errFailed = errors.New("password=tulip")

type fakeSession struct {
	ctx     context.Context
	onClose func()
}

func (s fakeSession) Context() context.Context { return s.ctx }

func (s fakeSession) Close(context.Context) error {
	s.onClose()
	return nil
}

func TestReportFollowsLastingFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests []string
		began := time.Now()
		note := func(what string) { requests = append(requests, fmt.Sprint(time.Since(began), " ", what)) }
		losses := make(chan context.CancelFunc, 9)
		r := New("render", "/a", t.Errorf)
		stop := r.start(t.Context(), func(_ context.Context, owner string) (session, error) {
			report, _ := ctl.ParseReport(owner)
			note(fmt.Sprint(report.Step, " since ", report.Since.Sub(began)))
			ctx, lose := context.WithCancel(t.Context())
			losses <- lose
			return fakeSession{ctx, func() { note("close") }}, nil
		})
		lasts := func(seconds int, step string, failure error) {
			for range seconds {
				r.Record(step, failure)
				time.Sleep(time.Second)
			}
		}
		lasts(3, "check", errFailed)
		lasts(7, "check", nil)
		lasts(5, "check", errFailed)
		lasts(25, "reload", errFailed)
		<-losses
		(<-losses)()
		lasts(1, "reload", errFailed)
		lasts(1, "reload", nil)
		lasts(10, "write", errFailed)
		stop()
		assert.Equal(t, []string{
			"14s check since 10s", "24s reload since 10s", "24s close", "40s close", "40s reload since 10s", "41s close",
			"50s write since 42s", "52s close",
		}, requests)
	})
}

func TestRefusalsAndOutagesDelayNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempts, warnings, began := 0, 0, time.Now()
		r := New("hold", "/a", func(string, ...any) { warnings++ })
		stop := r.start(t.Context(), func(ctx context.Context, _ string) (session, error) {
			attempts++
			if attempts < 3 {
				return nil, client.ErrPermission
			}
			<-ctx.Done()
			return nil, ctx.Err()
		})
		for range 30 {
			r.Record("check", errFailed)
			time.Sleep(time.Second)
		}
		stop()
		assert.Equal(t, []any{3, 1, 30 * time.Second}, []any{attempts, warnings, time.Since(began)})
	})
}
