// What has changed since a time, by file, with the differences.
import {el, icon, renew, inPage, isPointedAt, announce} from "./dom.js";
import {count, timeOf, localTime} from "./text.js";
import {ask} from "./server.js";
import {hrefOf, isBelow, isKeyDir, join, keysRoot} from "./paths.js";
import {titled, titleOf} from "./keys.js";
import {covered, hasSecrets} from "./masks.js";
import {valueBox} from "./value.js";
import {difference} from "./versions.js";

const usualSpan = "10m";
const spans = {"10m": "10 minutes", "1h": "hour", "24h": "24 hours", "7d": "7 days"};
const seconds = {m: 60, h: 3600, d: 86400};
const restFor = 2000; // milliseconds between two requests that changes cause
const unfolded = 12; // differences

// startOf returns the time at which a span begins, such as 10m or 2026-12-22T02:40.
export function startOf(span, now = Date.now()) {
  const [, n, unit] = /^(\d+)([mhd])$/.exec(span) ?? [];
  return new Date(unit ? now - 1000 * n * seconds[unit] : span);
}

export class ChangeList {
  // onSpan gets the span that the reader chooses, or null to close the list.
  constructor({root, onOpen, onSpan, mayUndo, onUndo}) {
    Object.assign(this, {root, onOpen, mayUndo, onUndo});
    this.whole = new Set(); // long values that the reader has unfolded
    this.span = null;
    this.button = el("button", {class: "quiet-button", id: "changes-button", "aria-label": "Changes", title: "What has changed?", onclick: () => onSpan(this.span ? null : usualSpan)}, icon("changes"), el("span", {class: "wide"}, "Changes"));
    this.choice = el("select", {class: "rev-field", "aria-label": "Span"}, ...Object.entries(spans).map(([value, title]) => el("option", {value}, "in the last " + title)), el("option", {value: "", hidden: true}, "since"));
    this.from = el("input", {type: "datetime-local", class: "rev-field at-field", "aria-label": "Since"});
    this.choice.addEventListener("change", () => onSpan(this.choice.value));
    this.from.addEventListener("change", () => this.from.value && onSpan(this.from.value));
    this.newer = el("button", {class: "action", id: "newer", hidden: true, onclick: () => this.load()}, "Show newer changes");
    this.undoAll = el("button", {class: "action", id: "undo-all", hidden: true, onclick: () => this.undo(this.root())}, icon("back"), "Undo all…");
    this.title = el("b");
    this.list = el("ol", {class: "versions"});
    this.about = el("p", {class: "cut"});
    this.element = el("section", {class: "changes", "aria-label": "Changes", hidden: true},
      el("p", {class: "found-title"}, this.title, " ", this.choice, " ", this.from, " ", this.undoAll, " ", this.newer), this.list, this.about);
  }

  show(span) {
    if (span !== null && Number.isNaN(startOf(span).getTime())) span = usualSpan; // from a URL
    const key = span + this.root();
    if (key === this.key) return;
    this.key = key;
    this.span = span;
    this.element.hidden = span === null;
    this.button.setAttribute("aria-expanded", String(span !== null));
    if (span === null) return;
    this.choice.value = span in spans ? span : "";
    this.load();
  }

  async load() {
    const {key} = this, dir = this.root(), since = startOf(this.span);
    clearTimeout(this.timer);
    this.timer = 0;
    this.newer.hidden = true;
    const set = await ask("/_/changes", {dir, since: since.toISOString()}).catch((e) => e);
    if (key !== this.key) return;
    if (set instanceof Error) this.title.textContent = "Not answered: " + set.message;
    else this.draw(set, dir, since);
  }

  // follow loads the list again after a frame. While the reader points at it, nothing moves: a button offers to load it.
  follow({all, dirs = [], rows = []}) {
    const isOther = (path) => !isBelow(path + "/", "/ctl") && isBelow(path, this.root());
    all ||= isKeyDir(this.root()) && dirs.some(({d}) => d === keysRoot);
    if (this.span === null || this.timer || !all && !dirs.some(({d}) => isOther(d + "/")) && !rows.some(({d, n}) => isOther(join(d, n)))) return;
    this.timer = setTimeout(() => {
      this.timer = 0;
      if (isPointedAt(this.list)) this.newer.hidden = false;
      else this.load();
    }, restFor);
  }

  draw({since, more, changes}, dir, wanted) {
    const known = new Date(since || Date.now());
    const title = (more ? "More than " : "") + count(changes.length, "file has", "files have") + " changed" + (dir === "/" ? "" : " in " + titleOf(dir));
    this.since = known.toISOString();
    this.undoAll.hidden = changes.length === 0 || !this.mayUndo(dir);
    this.title.textContent = title;
    announce(title);
    this.from.value = localTime(known).slice(0, 16);
    renew(this.list, ...changes.map((c, i) => this.change(c, i)));
    this.about.textContent = (known - wanted > 60000 ? "This node and its journal have nothing older. Other nodes may: see doozer log. " : "") +
      (dir === "/" ? "Files in /ctl are left out." : "");
  }

  undo(path) { this.onUndo(path, {since: this.since}, () => this.load()); }

  // box shows the value of a new or deleted file, and what has no lines to compare.
  box(path, v) {
    return valueBox(v, {each: 16, whole: this.whole.has(path), onWhole: () => {
      this.whole.add(path);
      this.load();
    }});
  }

  change({path, secret, time, before, after}, i) {
    const what = !before ? "created" : !after ? "deleted" : "changed";
    return el("li", {class: "version", "data-key": path},
      el("div", {class: "version-top"}, el("a", {href: hrefOf(path), onclick: inPage(() => this.onOpen(path))}, ...titled(path)),
        el("span", {class: after ? "what" : "what del"}, what), time && el("span", {class: "when"}, timeOf(time)),
        this.mayUndo(path) && el("button", {class: "link", "data-key": "undo", onclick: () => this.undo(path)}, "undo…")),
      el("details", {open: i < unfolded}, el("summary", {}, before && after ? "changes" : "value"), covered(path, secret || hasSecrets(before, after), () => difference(this, {...after ?? before, rev: path}, after && before))));
  }
}
