// The bar for going back in time: a slider over the revs in history, the event of the current one, and the changes before it.
import {el, icon, renew, inPage, isPointedAt, note} from "./dom.js";
import {number, timeOf, localTime} from "./text.js";
import {ask} from "./server.js";
import {titled} from "./keys.js";
import {hrefOf} from "./paths.js";

const settleFor = 60; // milliseconds after which the page follows the slider
const listEvery = 1000; // milliseconds between two lists of changes

// A TimeBar changes the rev of the page, which has the view, the stream, and the oldest rev in history.
export class TimeBar {
  constructor({page, go}) {
    Object.assign(this, {page, go});
    this.button = el("button", {class: "quiet-button", id: "time-button", "aria-expanded": "false", "aria-label": "Time", title: "Go back in time"}, icon("clock"), el("span", {class: "wide"}, "Time"));
    this.slider = el("input", {type: "range", class: "slider", "aria-label": "Rev", step: "1"});
    this.field = el("input", {type: "number", class: "rev-field", "aria-label": "Rev", min: "1", step: "1"});
    this.at = el("input", {type: "datetime-local", class: "rev-field at-field", "aria-label": "Time of day", title: "Show the tree as it was at this time", step: "1"});
    this.when = el("span", {class: "when"});
    this.what = el("span", {class: "happened"});
    this.recent = el("ol", {class: "recent", "aria-label": "Changes up to here"});
    this.first = el("span", {class: "edge"});
    this.last = el("span", {class: "edge"});
    this.live = el("button", {class: "action", id: "live-button", onclick: () => this.close()}, "Back to now");
    const older = el("button", {class: "quiet-button", title: "One rev back ([)", "aria-label": "One rev back", onclick: () => this.step(-1)}, icon("older"));
    const newer = el("button", {class: "quiet-button", title: "One rev on (])", "aria-label": "One rev on", onclick: () => this.step(1)}, icon("newer"));
    this.element = el("section", {class: "time", hidden: true, "aria-label": "Time"},
      el("div", {class: "time-line"}, this.first, this.slider, this.last),
      el("div", {class: "time-line"}, older, el("label", {}, "rev ", this.field), newer, this.at, this.when, this.what, this.live), this.recent);
    this.slider.addEventListener("input", () => this.to(this.slider.valueAsNumber));
    this.field.addEventListener("change", () => this.field.value && this.to(this.field.valueAsNumber));
    this.at.addEventListener("change", () => this.at.value && this.toTime(new Date(this.at.value)));
    this.button.addEventListener("click", () => this.toggle());
    this.told = null; // the rev whose event is shown
  }

  now() { return this.page.view.rev ?? this.page.stream.rev; }
  step(by) { this.to(this.now() + by); }

  to(rev) {
    const {view, stream, oldest} = this.page;
    rev = Math.max(oldest, Math.min(stream.rev, Math.round(rev)));
    clearTimeout(this.timer);
    this.field.value = this.slider.value = rev;
    this.timer = setTimeout(() => this.go({rev}, view.rev === null ? "push" : "replace"), settleFor);
  }

  async toTime(time) {
    try {
      const {rev, changes} = await ask("/_/recent", {dir: this.page.view.root, at: time.toISOString()});
      if (changes.length > 0) this.to(rev);
      else note("No change is known from before that time.");
    } catch (e) {
      note(e.message);
    }
  }

  toggle() {
    if (!this.element.hidden) return this.close();
    this.element.hidden = false;
    this.draw();
    this.slider.focus();
  }

  close() {
    this.element.hidden = true;
    if (this.page.view.rev !== null) this.go({rev: null});
    this.draw();
  }

  draw() {
    const {view, stream, oldest} = this.page;
    if (view.rev !== null) this.element.hidden = false;
    this.button.setAttribute("aria-expanded", String(!this.element.hidden));
    if (this.element.hidden) return;
    this.slider.min = oldest;
    this.slider.max = stream.rev;
    if (document.activeElement !== this.slider || view.rev === null) this.slider.value = this.now();
    if (document.activeElement !== this.field) this.field.value = this.now();
    this.first.textContent = number(oldest);
    this.last.textContent = number(stream.rev);
    this.live.disabled = view.rev === null;
    this.tell(view.rev);
    this.list();
  }

  // tell shows the event of a rev.
  async tell(rev) {
    if (this.told === rev) return;
    this.told = rev;
    this.when.textContent = this.what.textContent = "";
    if (rev === null) return;
    const e = await ask("/_/event", {rev, time: 1}).catch(() => null);
    if (!e || this.told !== rev) return;
    this.when.textContent = e.time ? timeOf(e.time) : "";
    const did = e.error ? "a change failed: " + e.error : e.del ? "deleted " : "set ";
    this.what.replaceChildren(did, e.error ? "" : el("a", {href: hrefOf(e.path, rev), onclick: inPage(() => this.go({file: e.path}))}, ...titled(e.path)));
  }

  // list shows the changes before the current rev. While the tree changes, it asks once a second, but not while the reader points at them.
  async list() {
    const {view} = this.page;
    const query = view.rev === null ? {dir: view.root} : {dir: view.root, rev: view.rev}, key = JSON.stringify(query) + this.now();
    if (this.asking || this.element.hidden || key === this.listed) return;
    this.asking = true;
    const {changes} = view.rev === null && isPointedAt(this.recent) ? {} : await ask("/_/recent", query).catch(() => ({}));
    if (changes && (view.rev !== null || !isPointedAt(this.recent))) {
      this.listed = key;
      renew(this.recent, ...changes.map((c) => this.change(c)));
      if (document.activeElement !== this.at && changes.length > 0 && changes[0].time) this.at.value = localTime(new Date(changes[0].time));
    }
    setTimeout(() => {
      this.asking = false;
      this.list();
    }, listEvery);
  }

  change({rev, path, del, time}) {
    return el("li", {"data-key": rev},
      el("span", {class: "when"}, time ? timeOf(time) : "rev " + number(rev)), el("span", {}, del ? "deleted" : "set"),
      el("a", {href: hrefOf(path, rev), onclick: inPage(() => this.go({rev, file: path}))}, ...titled(path)));
  }
}
