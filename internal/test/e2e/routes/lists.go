package routes

import (
	"cmp"
	"fmt"
	"maps"
	"os/exec"

	"github.com/ha/doozerd/internal/test/e2e"
)

// This file has the routes to a dialog with checkboxes.

// names are the files of a list. No step touches the first, so each route ends with a write.
var names = []string{"calm", "host", "limit", "password"}

// A pair is the value that a file has, and the value that the page would give it.
type pair struct{ now, want string }

// A list is a route with the record of its review.
type list struct {
	*route
	source, target string // an undo has no source
	button         string // opens the dialog

	present, reviewed, inDialog map[string]pair
	isUnchecked                 map[string]bool
}

func newList(r *route, source, target string) *list {
	l := &list{route: r, source: source, target: target, isUnchecked: map[string]bool{}}
	l.present, l.reviewed = map[string]pair{}, map[string]pair{}
	var wanted, now []string
	for _, name := range names {
		p := pair{r.newValue(), r.newValue()}
		l.present[name], l.reviewed[name] = p, p
		wanted = append(wanted, fmt.Sprintf("put %s/%s %s", cmp.Or(source, target), name, p.want))
		now = append(now, fmt.Sprintf("put %s/%s %s", target, name, p.now))
	}
	for _, changes := range [][]string{wanted, now} {
		// The node of the page has applied a write that it confirms.
		txn := exec.Command(r.cluster.bins.Doozer, append([]string{"-a", addrOf(0, clientPort), "-timeout", e2e.Patience.String(), "txn"}, changes...)...)
		txn.Env = e2e.Environ()
		if out, err := txn.CombinedOutput(); err != nil {
			r.t.Fatalf("%v: %s", err, out)
		}
	}
	return l
}

func copyRoute(r *route) {
	l := newList(r, r.dir+"/staging", r.dir+"/prod")
	l.button = ".compare [data-key=copy]"
	r.show("/_/compare?from="+l.source+"&to="+l.target, fmt.Sprintf("$(%q)", l.button))
	l.take(
		step{"a link and Back", func() { r.followAndBack(".compare .version a", `$(".panel:not([hidden]) .facts")`) }},
		step{"Compare again", func() {
			r.closeDialog()
			r.click(".compare [data-key=outdated] button")
			r.wait(r.ready)
		}},
	)
}

func undoRoute(r *route) {
	l := newList(r, "", r.dir)
	_, first := r.cluster.get(r.t, r.dir+"/"+names[0])
	l.button = fmt.Sprintf(`.commit[data-key="%d"] [data-key=undo]`, first)
	r.show(r.dir+"?history=1", fmt.Sprintf("$(%q)", l.button))
	l.take(step{"a link and Back", func() { r.followAndBack(".commit [data-key=tree]", `location.search.startsWith("?rev=")`) }})
}

// take walks, confirms, and compares the files with the record.
func (l *list) take(steps ...step) {
	write, toggle := step{"a rival's write", l.rivalWrites}, step{"a click on a checkbox", l.toggle}
	l.walk(append(steps, write, write, write, toggle, toggle, step{"the dialog", l.open}, step{"a reload", l.reload})...)
	l.open()
	if l.flip() {
		l.rivalWrites()
	}
	l.confirm()
	for name, p := range l.present {
		want := p.now
		if p == l.reviewed[name] && !l.isUnchecked[name] {
			want = p.want
		}
		if got, _ := l.cluster.get(l.t, l.target+"/"+name); got != want {
			l.t.Errorf("%s is %s, not %s: it was %+v, reviewed as %+v, unchecked: %t", name, got, want, p, l.reviewed[name], l.isUnchecked[name])
		}
	}
}

func (l *list) anyName() string { return names[1+l.random.IntN(len(names)-1)] }

// rivalWrites does not wait for the page to notice.
func (l *list) rivalWrites() {
	name, value := l.anyName(), l.newValue()
	p, dir := l.present[name], l.target
	if l.source != "" && l.flip() {
		p.want, dir = value, l.source
	} else {
		p.now = value
	}
	l.present[name] = p
	l.cluster.write(l.t, dir+"/"+name, value)
}

const (
	dialog        = "dialog[open]"
	confirmButton = dialog + " [data-key=confirm]"
)

// open clicks again if the page says that it has got no preview.
func (l *list) open() {
	if l.isTrue(fmt.Sprintf("$(%q)", dialog)) {
		return
	}
	l.isTrue(`$("#note").textContent = "not clicked yet"`)
	l.wait(fmt.Sprintf(`$(%q) || $("#note").textContent && $(%q) && ($("#note").textContent = "", $(%[2]q).click())`, dialog, l.button))
	l.inDialog = maps.Clone(l.present)
}

func (l *list) toggle() {
	l.open()
	name := l.anyName()
	box := fmt.Sprintf(`$('%s input[data-path="%s/%s"]')`, dialog, l.target, name)
	if !l.isTrue(box) {
		l.t.Fatal("the dialog has no checkbox for", name)
	}
	l.isUnchecked[name] = !l.isTrue(fmt.Sprintf("(%s.click(), %[1]s.checked)", box))
	if !l.isUnchecked[name] {
		l.reviewed[name] = l.inDialog[name]
	}
}

// confirm agrees to whatever the page proposes, until the page has written.
func (l *list) confirm() {
	calm := names[0]
	eventually(l.t, "the write of the page", func() (bool, error) {
		if got, _ := l.cluster.get(l.t, l.target+"/"+calm); got == l.present[calm].want {
			return true, nil
		}
		_, err := l.page.IsTrue(inPage(fmt.Sprintf("$(%q)?.click()", confirmButton)))
		return false, err
	})
}
