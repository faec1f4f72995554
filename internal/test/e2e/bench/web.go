package main

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/e2e/raw"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// measureWeb measures what the WebView costs browsers and its node.
func measureWeb(r *report.Run) error {
	browsers, err := browser.Start()
	if err != nil {
		return err
	}
	defer browsers.Close()
	return withNode(r, func(n *e2e.Node) error {
		if err := fill(n.Addr, "/many", 20); err != nil {
			return err
		}
		p, err := browsers.Open(n.Web, browser.Options{})
		if err != nil {
			return err
		}
		defer p.Close()
		if err := p.Go("/many"); err != nil {
			return err
		}
		if err := p.WaitFor(`document.querySelector("#state.live") && document.querySelector(".row[data-path='/many/f0']")`); err != nil {
			return err
		}
		bytes := int64(0)
		for _, q := range p.Requests() {
			bytes += q.Bytes
		}
		r.Add(report.AtMost("WebView: first load, compressed", 60, float64(bytes)/1e3, "%.0f kB", fmt.Sprintf(" (%d requests)", len(p.Requests()))))
		return errors.Join(measureDelay(r, n, p), measurePages(r, n))
	}, "-w", "127.0.0.1:0")
}

// measureDelay measures the time from before a write is sent until the page shows it. The page reads the same clock.
func measureDelay(r *report.Run, n *e2e.Node, p *browser.Page) error {
	const changes = 60
	c, err := raw.Dial(n.Addr, e2e.Patience)
	if err != nil {
		return err
	}
	defer c.Close()
	const watch = `window.seen = {}; new MutationObserver(() => {
		const text = document.querySelector(".row[data-path='/many/f0'] .value").textContent;
		window.seen[text] ??= performance.timeOrigin + performance.now();
	}).observe(document.querySelector(".sizer"), {subtree: true, childList: true, characterData: true}); true`
	if _, err := browser.Eval[bool](p, watch); err != nil {
		return err
	}
	var delays []float64
	for i := range changes {
		value := fmt.Sprintf("change%d", i)
		sent := time.Now()
		if _, err := c.Callf("SET path=/many/f0 rev=-1 value=%s", value); err != nil {
			return err
		}
		if err := p.WaitFor(fmt.Sprintf("window.seen[%q]", value)); err != nil {
			return err
		}
		at, err := browser.Eval[float64](p, fmt.Sprintf("window.seen[%q]", value))
		if err != nil {
			return err
		}
		delays = append(delays, at-float64(sent.UnixMicro())/1e3)
		time.Sleep(time.Duration(rand.IntN(120)) * time.Millisecond) // so that writes come at any time between two frames
	}
	slices.Sort(delays)
	r.Add(report.AtMost("WebView: time from a write until the page shows it, 95 of 100", 100, delays[len(delays)*95/100], "%.0f ms",
		fmt.Sprintf(" (half: %.0f ms, all: %.0f ms)", delays[len(delays)/2], delays[len(delays)-1])))
	return nil
}

// measurePages measures the memory of the node for open pages.
func measurePages(r *report.Run, n *e2e.Node) error {
	const pages = 1000
	before, err := n.RSS()
	if err != nil {
		return err
	}
	for range pages {
		answer, err := http.Get(n.Web + "_/stream")
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		go io.Copy(io.Discard, answer.Body)
	}
	after, err := n.RSS()
	if err != nil {
		return err
	}
	r.Add(report.Plain("WebView: memory for each open page", "%.0f kB (1,000 pages: %.0f MB)", float64(after-before)/1e3/pages, float64(after-before)/1e6))
	return nil
}
