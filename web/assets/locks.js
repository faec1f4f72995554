// The page of locks, masters and registered services.
import {el, renew, inPage} from "./dom.js";
import {number, count, moment, age} from "./text.js";
import {ask} from "./server.js";
import {hrefOf} from "./paths.js";
import {titled} from "./keys.js";
import {oneLine} from "./tree.js";
import {table} from "./cluster.js";
import {sessionPath, sessionName} from "./edit.js";

const every = 1000; // milliseconds between two requests
const named = 3; // waiters

const kinds = [
  ["lock", "Locks", "doozer lock PATH PROGRAM"],
  ["master", "Masters", "doozer elect PATH ADDRESS PROGRAM"],
  ["service", "Services", "doozer hold PATH PROGRAM"],
];

export class LocksPage {
  constructor(element, onOpen) {
    Object.assign(this, {element, onOpen});
  }

  start() {
    if (this.running) return;
    this.running = true;
    this.look();
  }

  stop() {
    this.running = false;
    clearTimeout(this.timer);
  }

  async look() {
    const held = document.hidden ? null : await ask("/_/held", {}).catch(() => undefined);
    clearTimeout(this.timer);
    if (this.running) this.timer = setTimeout(() => this.look(), every);
    this.element.classList.toggle("stale", held === undefined);
    if (held) this.draw(held);
  }

  draw({all, more}) {
    renew(this.element, ...kinds.map(([kind, title, command]) => {
      const rows = all.filter((h) => h.kind === kind);
      return el("section", {"data-key": kind}, el("h2", {}, title, " ", el("span", {class: "quiet"}, number(rows.length))),
        rows.length > 0 ? table(this.columns(kind, all.some((h) => h.holder.user)), rows, (h) => h.file.n) : el("p", {class: "none"}, "None. To make one: ", el("code", {}, command)));
    }), more && el("p", {class: "cut"}, "Only the first " + number(all.length) + " are shown. doozer sessions lists all."));
  }

  columns(kind, hasUsers) {
    return [
      ["Path", (h) => this.link(h.file.n, ...titled(h.file.n)), "addr path-cell"],
      kind !== "lock" && ["Value", (h) => oneLine(h.file), "addr value-cell"],
      hasUsers && ["User", (h) => h.holder.user || "–", "user"],
      ["Holder", (h) => el("span", {}, this.session(h.holder), h.holder.marked && ", marked to expire"), "holder"],
      ["Address", (h) => h.holder.addr || "–", "id"],
      ["Age", (h) => h.since ? el("span", {title: "Since " + moment(new Date(h.since))}, age(Date.now() - new Date(h.since))) : "–", "num"],
      kind !== "service" && ["Waiters", (h) => this.waiters(h), "waiters"],
    ].filter(Boolean);
  }

  waiters({line = [], waiting}) {
    if (waiting === 0) return "none";
    return el("ol", {}, ...line.slice(0, named).map((s) => el("li", {"data-key": s.id}, this.session(s), s.user && !s.foreign && el("span", {class: "quiet"}, " " + s.user))),
      waiting > named && el("li", {class: "rest"}, "and " + count(waiting - named, "other", "others")));
  }

  session(session) { return session.foreign ? sessionName(session) : this.link(sessionPath(session), sessionName(session)); }

  link(path, ...text) { return el("a", {href: hrefOf(path), onclick: inPage(() => this.onOpen(path))}, ...text); }
}
