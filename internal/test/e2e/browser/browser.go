// Package browser drives Chromium for tests and screenshots. It knows nothing of the WebView.
//
// A page records errors that a user would not see: errors on the console, exceptions, and requests to other sites than
// its own.
package browser

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chromedp/cdproto"
	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/heapprofiler"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/memory"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/cdproto/security"
	"github.com/chromedp/chromedp"
)

// patience is the timeout for anything that must happen. It is long, because tests must not fail on a slow machine.
const patience = 6 * time.Minute

// HostName is a name of 127.0.0.1 in the browser. Browsers treat pages of a host name differently from those of 127.0.0.1, which they
// trust without TLS.
const HostName = "doozer.example"

// names of the program, by distribution. The headless shell takes a third of the processor time of the others.
var names = []string{"chromium-headless-shell", "chromium", "chromium-browser", "google-chrome"}

// fullVariable rules out the headless shell, which lacks some of what the browsers of users do.
const fullVariable = "E2E_FULL_BROWSER"

// Browser is a running browser.
type Browser struct {
	ctx  context.Context
	stop []context.CancelFunc
}

// Find returns the path of the browser, or "" if none is installed.
func Find() string {
	candidates := names
	if os.Getenv(fullVariable) != "" {
		candidates = names[1:]
	}
	for _, name := range candidates {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	return ""
}

// Start runs a browser without a window.
func Start() (*Browser, error) {
	path := Find()
	if path == "" {
		return nil, errors.New("no chromium: .ci/install installs one")
	}
	allocator, stop1 := chromedp.NewExecAllocator(context.Background(), append(slices.Clone(chromedp.DefaultExecAllocatorOptions[:]),
		chromedp.ExecPath(path), chromedp.NoSandbox, chromedp.DisableGPU, chromedp.WSURLReadTimeout(patience),
		chromedp.Flag("host-resolver-rules", "MAP "+HostName+" 127.0.0.1"),
		chromedp.Flag("hide-scrollbars", false), chromedp.Flag("enable-precise-memory-info", true))...)
	ctx, stop2 := chromedp.NewContext(allocator)
	b := &Browser{ctx: ctx, stop: []context.CancelFunc{stop2, stop1}}
	if err := chromedp.Do(ctx); err != nil {
		b.Close()
		return nil, fmt.Errorf("start %s: %w", path, err)
	}
	return b, nil
}

// Close ends the browser.
func (b *Browser) Close() {
	for _, stop := range b.stop {
		stop()
	}
}

// Options of a page. The zero value is a window of a laptop in the light scheme.
type Options struct {
	Width, Height int64
	Phone         bool // touch instead of a mouse
	Dark          bool
	Scale         float64 // pixels of the picture for each pixel of the page; 0 means 1
	Insecure      bool    // take any certificate
}

// Page is a tab that has its own cookies and memory.
type Page struct {
	ctx    context.Context
	cancel context.CancelFunc
	root   string // the URL of the site, without a slash at its end

	mu       sync.Mutex
	asked    int // how often the browser has asked before leaving the page
	errors   []string
	requests []*Request
	byID     map[network.RequestID]*Request
}

// Request is a request of a page.
type Request struct {
	URL   string
	Bytes int64 // that came over the network, headers included
}

// Open returns an empty page for one site, such as http://127.0.0.1:8080 or http://127.0.0.1:8080/below/a/path.
func (b *Browser) Open(site string, o Options) (*Page, error) {
	ctx, cancel := chromedp.NewContext(b.ctx, chromedp.WithNewBrowserContext())
	return newPage(ctx, cancel, strings.TrimSuffix(site, "/"), o)
}

// Tab returns another page of the same site, with the same cookies.
func (p *Page) Tab(o Options) (*Page, error) {
	ctx, cancel := chromedp.NewContext(p.ctx)
	return newPage(ctx, cancel, p.root, o)
}

func newPage(ctx context.Context, cancel context.CancelFunc, root string, o Options) (*Page, error) {
	if o.Width == 0 {
		o.Width, o.Height = 1280, 800
	}
	if o.Scale == 0 {
		o.Scale = 1
	}
	p := &Page{ctx: ctx, cancel: cancel, root: root, byID: make(map[network.RequestID]*Request)}
	if err := p.begin(o); err != nil {
		cancel()
		return nil, err
	}
	return p, nil
}

// begin applies the options to the tab, and listens to its events.
func (p *Page) begin(o Options) error {
	if err := chromedp.Do(p.ctx); err != nil { // makes the tab
		return err
	}
	if err := chromedp.Listen(p.ctx, p.hear); err != nil {
		return err
	}
	return errors.Join(
		call(p.ctx, network.Enable, network.EnableParams{}),
		call(p.ctx, log.Enable, cdp.Empty{}),
		call(p.ctx, runtime.Enable, cdp.Empty{}),
		call(p.ctx, security.SetIgnoreCertificateErrors, security.SetIgnoreCertificateErrorsParams{Ignore: o.Insecure}),
		call(p.ctx, emulation.SetDeviceMetricsOverride, emulation.SetDeviceMetricsOverrideParams{
			Width: o.Width, Height: o.Height, DeviceScaleFactor: o.Scale, Mobile: o.Phone,
		}),
		call(p.ctx, emulation.SetTouchEmulationEnabled, emulation.SetTouchEmulationEnabledParams{Enabled: o.Phone}),
		p.Darken(o.Dark),
	)
}

// BeforeScripts runs a script in each document that is loaded from now on, before the document's own scripts.
func (p *Page) BeforeScripts(script string) error {
	return call(p.ctx, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: script})
}

// Darken sets whether the system has the dark scheme.
func (p *Page) Darken(dark bool) error {
	scheme := "light"
	if dark {
		scheme = "dark"
	}
	return call(p.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}},
	})
}

func call[P, R any](ctx context.Context, c cdp.Command[P, R], params P) error {
	_, err := chromedp.Call(ctx, c, params)
	return err
}

// Close closes the page.
func (p *Page) Close() { p.cancel() }

// hear records the events of the page.
func (p *Page) hear(event any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch e := event.(type) {
	case *page.EventJavascriptDialogOpening:
		p.asked++
		go call(p.ctx, page.HandleJavaScriptDialog, page.HandleJavaScriptDialogParams{Accept: true})
	case *runtime.EventExceptionThrown:
		p.errors = append(p.errors, e.ExceptionDetails.Text+" "+describe(e.ExceptionDetails.Exception))
	case *runtime.EventConsoleAPICalled:
		switch e.Type {
		case "error", "warning", "assert":
			p.errors = append(p.errors, "console: "+arguments(e.Args))
		}
	case *log.EventEntryAdded:
		switch {
		case strings.Contains(e.Entry.Text, "Cross-Origin-Opener-Policy header has been ignored"): // as on each page without TLS
		case e.Entry.Level == "error", e.Entry.Level == "warning":
			p.errors = append(p.errors, fmt.Sprintf("log: %s %s", e.Entry.Text, e.Entry.URL))
		}
	case *network.EventRequestWillBeSent:
		r := &Request{URL: e.Request.URL}
		p.byID[e.RequestID] = r
		p.requests = append(p.requests, r)
		if !p.isOwn(e.Request.URL) {
			p.errors = append(p.errors, "a request elsewhere: "+e.Request.URL)
		}
	case *network.EventResponseReceived:
		if r := p.byID[e.RequestID]; r != nil {
			r.Bytes = int64(e.Response.EncodedDataLength)
		}
	case *network.EventLoadingFinished:
		if r := p.byID[e.RequestID]; r != nil {
			r.Bytes = int64(e.EncodedDataLength)
		}
	}
}

func arguments(args []*runtime.RemoteObject) string {
	var texts []string
	for _, a := range args {
		texts = append(texts, describe(a))
	}
	return strings.Join(texts, " ")
}

func describe(o *runtime.RemoteObject) string {
	if o == nil {
		return ""
	}
	return string(o.Value) + o.Description
}

func (p *Page) isOwn(address string) bool {
	u, err := url.Parse(address)
	return err == nil && (strings.HasPrefix(address, p.root+"/") || u.Scheme == "about" || u.Scheme == "data")
}

// Errors returns the errors since the last call.
func (p *Page) Errors() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	errs := p.errors
	p.errors = nil
	return errs
}

// Asked returns how often the browser has asked whether to leave the page and lose what the reader has done there. The answer is yes.
func (p *Page) Asked() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.asked
}

// Requests returns all requests of the page so far.
func (p *Page) Requests() []Request {
	p.mu.Lock()
	defer p.mu.Unlock()
	var all []Request
	for _, r := range p.requests {
		all = append(all, *r)
	}
	return all
}

// Do runs the steps, with a timeout.
func (p *Page) Do(steps ...chromedp.Action[chromedp.Void]) error {
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	return chromedp.Do(ctx, steps...)
}

// Go loads a path of the site.
func (p *Page) Go(path string) error { return p.Do(chromedp.Navigate(p.root + path)) }

// Click clicks on the first element that a CSS selector names, once it is there and stands still.
func (p *Page) Click(selector string) error {
	if err := p.waitUntilStill(selector); err != nil {
		return err
	}
	return p.onElement(chromedp.Click(chromedp.CSS(selector)))
}

// waitUntilStill waits until an element keeps its place. What was loaded meanwhile may move the element, and a click goes to a place.
func (p *Page) waitUntilStill(selector string) error {
	const form = `new Promise((done) => {
		let place = "", looks = 0;
		const look = () => {
			const before = place;
			place = JSON.stringify(document.querySelector(%q)?.getBoundingClientRect());
			if (place && place === before || ++looks > %d) done(true);
			else setTimeout(look, %d);
		};
		look();
	})`
	if _, err := Eval[bool](p, fmt.Sprintf(form, selector, maxMoves, frameTime)); err != nil && !moved(err) {
		return err
	}
	return nil
}

// DoubleClick clicks twice at the place of an element, whatever is there after the first click.
func (p *Page) DoubleClick(selector string) error {
	element := fmt.Sprintf("document.querySelector(%q)", selector)
	if err := p.WaitFor(element); err != nil {
		return err
	}
	if err := p.waitUntilStill(selector); err != nil {
		return err
	}
	at, err := Eval[[2]float64](p, "((r) => [r.x + r.width / 2, r.y + r.height / 2])("+element+".getBoundingClientRect())")
	if err != nil {
		return err
	}
	return p.Do(chromedp.MouseClickXY(at[0], at[1]), chromedp.MouseClickXY(at[0], at[1], chromedp.ClickCount(2)))
}

// Type types into the first element that a CSS selector names, once it is there.
func (p *Page) Type(selector, text string) error {
	return p.onElement(chromedp.SendKeys(chromedp.CSS(selector), text))
}

// onElement runs a step that finds an element and its position, and then sends input. If the element vanished before
// that, nothing was sent, and onElement tries again.
func (p *Page) onElement(step chromedp.Action[chromedp.Void]) error {
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	for {
		err := chromedp.Do(ctx, step)
		if err == nil || !vanished(err) || ctx.Err() != nil {
			return err
		}
	}
}

// vanished reports whether err is that an element is no longer in the page, or
// no longer drawn. Input itself goes to a place or to the focus, never to an
// element, and does not fail in this way.
func vanished(err error) bool {
	if errors.Is(err, chromedp.ErrInvalidDimensions) {
		return true
	}
	var e *cdproto.Error
	return errors.As(err, &e) && slices.Contains([]string{
		"Could not find node with given id",
		"Node is detached from document",
		"Node does not have a layout object",
		"Could not compute content quads.",
		"Element is not focusable",
	}, e.Message)
}

// Key presses a key, wherever the focus is.
func (p *Page) Key(key string) error { return p.Do(chromedp.KeyEvent(key)) }

// Eval returns the value of an expression in a page. If the value is a promise, Eval waits for its result.
func Eval[T any](p *Page, expression string) (T, error) {
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	value, err := chromedp.Run(ctx, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
	if err != nil {
		err = fmt.Errorf("%s: %w", expression, err)
	}
	return value, err
}

// frameTime is how long a page shows one picture, in milliseconds.
const frameTime = 17

// lookEvery is the interval in milliseconds at which a page evaluates the expression of WaitFor.
const lookEvery = 5

// WaitFor returns when an expression is true in the page. While it throws, it is not true yet. The page does not
// evaluate strings, because its security policy may forbid that.
func (p *Page) WaitFor(expression string) error {
	const form = `new Promise((done) => {
		const end = Date.now() + %d;
		const look = () => {
			let found = false;
			try { found = Boolean(%s); } catch { }
			if (found || Date.now() > end) done(found);
			else setTimeout(look, %d);
		};
		look();
	})`
	look := fmt.Sprintf(form, patience.Milliseconds()/2, expression, lookEvery)
	found, err := Eval[bool](p, look)
	for range maxMoves {
		if err == nil || !moved(err) {
			break
		}
		found, err = Eval[bool](p, look)
	}
	if err == nil && !found {
		body, _ := Eval[string](p, "document.body.innerText.slice(0, 3000)")
		err = fmt.Errorf("never true: %s; the page says:\n%s\n%s", expression, body, strings.Join(p.Errors(), "\n"))
	}
	return err
}

// maxMoves is how often a page may navigate during one call of WaitFor, and an element may move before Click.
const maxMoves = 5

// moved reports whether err says that the page has navigated meanwhile.
func moved(err error) bool {
	return strings.Contains(err.Error(), "navigated") || strings.Contains(err.Error(), "context")
}

// Picture returns a screenshot as PNG.
func (p *Page) Picture() ([]byte, error) {
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	return chromedp.Run(ctx, chromedp.CaptureScreenshot())
}

// Memory is what a page occupies after its garbage was collected.
type Memory struct {
	Nodes, Listeners int64
	Heap             int64 // bytes of JavaScript
}

// Memory collects the garbage of the page, and returns what is left.
func (p *Page) Memory() (m Memory, err error) {
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	for range 2 { // what the first one finalizes is garbage for the second one
		if err := call(ctx, heapprofiler.CollectGarbage, cdp.Empty{}); err != nil {
			return m, err
		}
	}
	dom, err := chromedp.Call(ctx, memory.GetDOMCounters, cdp.Empty{})
	if err != nil {
		return m, err
	}
	heap, err := chromedp.Call(ctx, runtime.GetHeapUsage, cdp.Empty{})
	return Memory{dom.Nodes, dom.JsEventListeners, int64(heap.UsedSize)}, err
}
