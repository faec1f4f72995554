// The page of locks, masters, registered services and failing renders.
import {el, renew, inPage} from "./dom.js";
import {number, count, moment, age} from "./text.js";
import {ask} from "./server.js";
import {hrefOf, parentOf} from "./paths.js";
import {titled, labelOf} from "./keys.js";
import {oneLine} from "./tree.js";
import {table} from "./cluster.js";
import {sessionPath, sessionName} from "./edit.js";
import {isRender, hostOf, failureOf} from "./reports.js";

const every = 1000; // milliseconds between two requests
const named = 3; // waiters

const kinds = [
  ["lock", "Locks", "doozer lock PATH PROGRAM"],
  ["master", "Masters", "doozer elect PATH ADDRESS PROGRAM"],
  ["service", "Services", "doozer hold PATH PROGRAM"],
];

const fails = (row) => row.failing.length > 0;
const failuresFirst = (list, isFailing) => [...list].sort((a, b) => isFailing(b) - isFailing(a));

// withReports adds to each holding the failing checks of its path. A path that nobody holds gets a row without a holder.
export function withReports(holdings, reports) {
  const rows = new Map(holdings.map((h) => [h.file.n, {...h, failing: []}]));
  for (const report of reports.filter((r) => !isRender(r))) {
    const {path, command} = report;
    if (!rows.has(path)) rows.set(path, {kind: "service", file: {n: path}, waiting: 0, failing: []});
    if (command === "elect") rows.get(path).kind = "master"; // without a standby, the server takes a master for a service
    rows.get(path).failing.push(report);
  }
  return failuresFirst(rows.values(), fails);
}

// groupsOf groups services by their directory, in the order of their first rows. Up counts the registered ones.
export function groupsOf(rows) {
  const groups = new Map();
  for (const row of rows) {
    const dir = parentOf(row.file.n);
    if (!groups.has(dir)) groups.set(dir, {dir, rows: [], up: 0});
    groups.get(dir).rows.push(row);
    if (row.holder) groups.get(dir).up++;
  }
  return [...groups.values()];
}

const section = (key, title, size, ...content) =>
  el("section", {"data-key": key}, el("h2", {}, title, " ", el("span", {class: "quiet"}, number(size))), ...content);

const ageOf = (since) => since ? el("span", {title: "Since " + moment(new Date(since))}, age(Date.now() - new Date(since))) : "–";

const failures = ({failing}) => failing.length === 0 ? "none" : el("div", {}, ...failing.map((r) =>
  el("p", {class: "late", "data-key": r.id}, hostOf(r) + ": " + failureOf(r) + ", since " + moment(new Date(r.since)))));

function renders(reports, hasUsers) {
  return reports.length > 0 && section("render", "Failing renders", reports.length, table([
    ["Path", (r) => el("a", {href: hrefOf(r.root)}, r.path), "addr path-cell"],
    hasUsers && ["User", (r) => r.user || "–", "user"],
    ["Host", (r) => hostOf(r) + (r.pid ? ", pid " + r.pid : ""), "holder"],
    ["Failure", (r) => el("span", {class: "late"}, failureOf(r)), "holder"],
    ["Age", (r) => ageOf(r.since), "num"],
  ].filter(Boolean), reports, (r) => r.id));
}

export class LocksPage {
  constructor(element, stream, onOpen) {
    Object.assign(this, {element, stream, onOpen});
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
    this.held = held ?? this.held;
    if (held) this.draw();
  }

  draw() {
    if (!this.held || !this.running) return;
    const {all, more} = this.held, {reports} = this.stream, rows = withReports(all, reports.all);
    const hasUsers = all.some((h) => h.holder.user) || reports.all.some((r) => r.user);
    const ofKind = (kind) => rows.filter((h) => h.kind === kind);
    const sections = failuresFirst(kinds, ([kind]) => ofKind(kind).some(fails)).map(([kind, title, command]) => {
      const rows = ofKind(kind), tableOf = (rows) => table(this.columns(kind, hasUsers, rows.some(fails)), rows, (h) => h.file.n);
      const group = ({dir, rows, up}) => el("div", {"data-key": dir, class: "service"},
        el("h3", {}, el("span", {class: rows.some(fails) ? "late" : "alive"}, (labelOf(dir) || "/") + ": " + number(up) + " of " + number(rows.length)),
          " ", el("a", {href: hrefOf(dir)}, ...titled(dir))), tableOf(rows));
      if (rows.length === 0) return section(kind, title, 0, el("p", {class: "none"}, "None. To make one: ", el("code", {}, command)));
      return section(kind, title, rows.length, ...kind === "service" ? groupsOf(rows).map(group) : [tableOf(rows)]);
    });
    const cut = (shown) => el("p", {class: "cut"}, "Only the first " + shown + " are shown. doozer sessions lists all.");
    renew(this.element, renders(reports.all.filter(isRender), hasUsers), ...sections,
      more && cut(number(all.length)), reports.count > reports.all.length && cut(number(reports.all.length) + " failures"));
  }

  columns(kind, hasUsers, hasFailures) {
    const holder = (h) => h.holder ? el("span", {}, this.session(h.holder), h.holder.marked && ", marked to expire") : "nobody";
    return [
      ["Path", (h) => this.link(h.file.n, ...titled(h.file.n)), "addr path-cell"],
      kind !== "lock" && ["Value", (h) => h.holder ? oneLine(h.file) : "–", "addr value-cell"],
      hasUsers && ["User", (h) => (h.holder ?? h.failing[0]).user || "–", "user"],
      ["Holder", (h) => kind === "service" && fails(h) ? el("div", {}, h.holder && holder(h), failures(h)) : holder(h), "holder"],
      ["Address", (h) => h.holder?.addr || "–", "id"],
      ["Age", (h) => ageOf(h.since), "num"],
      kind !== "service" && ["Waiters", (h) => this.waiters(h), "waiters"],
      kind !== "service" && hasFailures && ["Failing candidates", failures, "holder"],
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
