// Package routes takes random routes through the WebView, between a review and its confirmation, in any browser.
//
// It keeps its own record of what the reader has reviewed. A write of the page must replace exactly the versions in that record:
// no later one, and none that the reader has unchecked.
package routes

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
)

// A Page is a tab of a browser.
type Page interface {
	Go(url string) error
	IsTrue(expression string) (bool, error)
}

const (
	// seedVariable names another first seed than 1.
	seedVariable = "ROUTES_SEED"

	// rounds is how many routes lead through each kind of review. Only the first has a restart, which takes seconds.
	rounds = 3

	pollInterval = 25 * time.Millisecond
)

// Run starts a cluster, and takes routes at one of its nodes. open returns a page for the URL of that node's WebView.
func Run(t *testing.T, bins e2e.Binaries, open func(site string) Page) {
	first, err := strconv.ParseUint(cmp.Or(os.Getenv(seedVariable), "1"), 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", seedVariable, err)
	}
	c := startCluster(t, bins)
	page := open(c.site())
	for seed := first; seed < first+rounds; seed++ {
		for i, kind := range kinds {
			t.Run(fmt.Sprint(kind.name, "-", seed), func(t *testing.T) {
				r := &route{t: t, cluster: c, page: page, random: rand.New(rand.NewPCG(seed, uint64(i)))}
				r.dir, r.hasRestart = fmt.Sprint("/", kind.name, seed), seed == first
				kind.take(r)
			})
		}
	}
}

var kinds = []struct {
	name string
	take func(*route)
}{{"copy", copyRoute}, {"undo", undoRoute}, {"edit", editRoute}}

// A route is one way from a review to its confirmation. Its methods fail the test.
type route struct {
	t          *testing.T
	cluster    *cluster
	page       Page
	random     *rand.Rand
	dir        string
	hasRestart bool

	ready  string // is true while the page shows the place of the review
	values int    // how many were made
}

type step struct {
	name string
	take func()
}

// walk adds the steps that all routes share, and takes all steps in a random order.
func (r *route) walk(steps ...step) {
	steps = append(steps, step{"a tab and Back", r.tabAndBack})
	if r.hasRestart {
		steps = append(steps, step{"a restart", r.restart})
	}
	r.random.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	for _, s := range steps {
		r.t.Log(s.name)
		s.take()
	}
}

func (r *route) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *route) flip() bool { return r.random.IntN(2) == 0 }

// newValue returns a value that no file of the route has had, and that is no part of another.
func (r *route) newValue() string {
	r.values++
	return fmt.Sprintf("<%d>", r.values)
}

// eventually repeats try until it succeeds. Errors do not count, because the page may be navigating.
func eventually(t *testing.T, what string, try func() (bool, error)) {
	t.Helper()
	tick, deadline := time.Tick(pollInterval), time.After(e2e.Patience)
	for {
		isDone, err := try()
		if isDone && err == nil {
			return
		}
		select {
		case <-tick:
		case <-deadline:
			t.Fatalf("waited in vain for %s (last error: %v)", what, err)
		}
	}
}

// inPage lets an expression find an element with $.
func inPage(expression string) string {
	return "(($) => " + expression + ")((selector) => document.querySelector(selector))"
}

func (r *route) wait(expression string) {
	r.t.Helper()
	eventually(r.t, expression, func() (bool, error) { return r.page.IsTrue(inPage(expression)) })
}

func (r *route) isTrue(expression string) bool {
	r.t.Helper()
	is, err := r.page.IsTrue(inPage(expression))
	r.must(err)
	return is
}

func (r *route) click(selector string) {
	r.t.Helper()
	r.wait(fmt.Sprintf(`$(%q) && ($(%[1]q).click(), true)`, selector))
}

// show loads the place of the review.
func (r *route) show(path, ready string) {
	r.ready = fmt.Sprintf(`location.pathname + location.search === %q && $("#state.live") && %s`, path, ready)
	r.must(r.page.Go(r.cluster.site() + path))
	r.wait(r.ready)
}

// closeDialog is what a reader must do before any click outside a dialog.
func (r *route) closeDialog() { r.isTrue(`$("dialog[open]")?.close()`) }

// navigate runs a statement after the command of the driver has ended, since the statement may end the document.
func (r *route) navigate(statement string) { r.isTrue("setTimeout(() => { " + statement + " })") }

// followAndBack follows a link until the page shows something, and goes back.
func (r *route) followAndBack(link, arrived string) {
	r.closeDialog()
	r.wait(fmt.Sprintf(`$(%q)`, link))
	r.navigate(fmt.Sprintf(`$(%q).click()`, link))
	r.wait(`$("#state.live, #state.past") && ` + arrived)
	r.navigate("history.back()")
	r.wait(r.ready)
}

func (r *route) tabAndBack() {
	name := []string{"locks", "cluster"}[r.random.IntN(2)]
	r.followAndBack(fmt.Sprintf(".tab[data-page=%s]", name), fmt.Sprintf(`location.pathname === "/_/%s"`, name))
}

func (r *route) reload() {
	r.isTrue("window.isFormer = true")
	r.navigate("location.reload()")
	r.wait("!window.isFormer && " + r.ready)
}

func (r *route) restart() {
	r.cluster.restart(r.t, func() { r.wait(`!$("#state.live")`) })
	r.wait(r.ready)
}
