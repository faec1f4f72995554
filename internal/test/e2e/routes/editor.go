package routes

import "fmt"

// editRoute leads from a conflict in the editor to "Save mine". It has no reload, which ends a draft.
func editRoute(r *route) {
	const mine = "mine"
	path := r.dir + "/file"
	var present string
	rivalWrites := func() {
		present = r.newValue()
		r.cluster.write(r.t, path, present)
	}
	awaitPresent := func() { r.wait(fmt.Sprintf(`$(".choice [data-key=theirs]")?.textContent.includes(%q)`, present)) }

	r.cluster.write(r.t, r.dir+"/other", "")
	rivalWrites()
	r.show(path, `$(".panel :is([data-key=edit], textarea)")`)
	r.click("[data-key=edit]")
	r.wait(fmt.Sprintf(`$("textarea") && ($("textarea").value = %q, $("textarea").dispatchEvent(new Event("input")))`, mine))
	rivalWrites()
	awaitPresent()
	reviewed := present

	write := step{"a rival's write", rivalWrites}
	r.walk(write, write,
		step{"a link and Back", func() {
			r.followAndBack(fmt.Sprintf(`.row[data-path="%s/other"] .label`, r.dir), `location.pathname.endsWith("/other")`)
		}},
		step{"a new decision", func() {
			awaitPresent()
			r.isTrue(`$("[data-key=accept-rival]")?.click()`)
			reviewed = present
		}},
	)
	if r.flip() {
		awaitPresent()
	}
	r.wait(`$("[data-key=accept-rival]") || $("[data-key=save-mine]") && ($("[data-key=save-mine]").click(), true)`)
	r.wait(`!$("textarea") || $("[data-key=accept-rival]") || $("[data-key=problem]")`)
	want := present
	if reviewed == present {
		want = mine
	}
	if got, _ := r.cluster.get(r.t, path); got != want {
		r.t.Errorf("the file is %s, not %s: it was %s, reviewed as %s", got, want, present, reviewed)
	}
	r.isTrue(`$("[data-key=cancel]")?.click()`) // otherwise the browser asks before it leaves
}
