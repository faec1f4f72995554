package routes

import (
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/need"
)

var bins e2e.Binaries

func TestMain(m *testing.M) {
	flag.Parse()
	if need.SlowTestsRun() {
		os.Exit(e2e.RunTests(m, 1, &bins))
	}
	m.Run() // the test skips itself, and needs no programs
}

type chromiumPage struct {
	*browser.Page
	site string
}

func (p chromiumPage) Go(url string) error { return p.Page.Go(strings.TrimPrefix(url, p.site)) }

func (p chromiumPage) IsTrue(expression string) (bool, error) {
	return browser.Eval[bool](p.Page, "Boolean("+expression+")")
}

// Package webdriver takes the same routes in Firefox.
func TestRandomRoutesWriteOnlyWhatWasReviewed(t *testing.T) {
	need.Slow(t)
	if browser.Find() == "" {
		need.Missing(t, "Chromium, which make deps installs")
	}
	b, err := browser.Start()
	assert.Equal(t, nil, err)
	defer b.Close()
	var page *browser.Page
	Run(t, bins, func(site string) Page {
		page, err = b.Open(site, browser.Options{})
		assert.Equal(t, nil, err)
		return chromiumPage{page, site}
	})
	for _, e := range page.Errors() {
		if !strings.HasPrefix(e, "log: ") { // as for each request that a restart or a rival lets fail
			t.Error("in the page:", e)
		}
	}
}
