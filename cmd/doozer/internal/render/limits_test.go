package render

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"text/template"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/manual"
)

func TestTextIsLimited(t *testing.T) {
	for _, action := range []string{
		`range 10000000000}}{{$s}}{{end`, `range 100}}{{$s = print $s $s $s}}{{end`, `replaceAll " " $s $s`, `join $s (split "" $s)`,
	} {
		_, err := execute(t, `$s := printf "%100000s" ""}}{{`+action)
		assert.T(t, errors.Is(err, errTooLarge), action, err)
	}
}

func TestTemplateWithoutOutputCanBeEnded(t *testing.T) {
	for _, text := range []string{
		`{{range 1000}}{{if step}}{{end}}{{continue}}{{end}}`,
		`{{define "a"}}{{if step}}{{template "a"}}{{end}}{{end}}{{template "a"}}`,
	} {
		synctest.Test(t, func(t *testing.T) {
			step := func() bool {
				time.Sleep(time.Second) // of the simulated clock
				return true
			}
			slow := template.Must(template.New("").Funcs(template.FuncMap{"step": step}).Parse(text))
			addChecks(slow)
			_, err := runTemplate(t.Context(), slow)
			assert.Equal(t, errTooSlow, err)

			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(3*time.Second, cancel)
			_, err = runTemplate(ctx, slow)
			assert.Equal(t, context.Canceled, err)
		})
	}
}

func TestSignalEndsAWriteThatNobodyReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unread, out := io.Pipe()
		defer unread.Close()
		r, err := newRenderer("text", out)
		assert.Equal(t, nil, err)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Hour, cancel)
		assert.Equal(t, context.Canceled, r.updateFile(ctx, 1))
	})
}

func TestListingInsideItsLoopIsLinear(t *testing.T) {
	r, err := newRenderer(`{{range dirs "/s"}}{{len (dirs "/s")}}{{len (files "/s")}}{{len (ls "/s")}}{{len (ls .Path)}}{{end}}`, io.Discard)
	assert.Equal(t, nil, err)
	allocations := func(n int) float64 {
		r.sources = nil
		for i := range n {
			r.sources = append(r.sources, client.Event{Path: fmt.Sprintf("/s/%04d/a", i), Body: []byte("body")})
		}
		return testing.AllocsPerRun(1, func() {
			text, err := r.render(t.Context())
			assert.Equal(t, nil, err)
			assert.Equal(t, fmt.Sprintf("%d%d01", n, n), string(text[:8]))
		})
	}
	assert.T(t, allocations(800) < 10*allocations(100))
}

func TestManualHasTheLimits(t *testing.T) {
	manual.Section(t, "doozer.1").States("A template may run", manual.MiB(maxOutput), manual.Time(maxRunTime))
}
