// The page of locks, masters, registered services and failing renders.
import {el, renew, inPage} from "./dom.js";
import {number, count, moment, age} from "./text.js";
import {Poll} from "./server.js";
import {hrefOf, parentOf, nameOf} from "./paths.js";
import {titled, labelOf} from "./keys.js";
import {oneLine} from "./tree.js";
import {table} from "./cluster.js";
import {sessionPath, sessionName, mayEnd, endSession} from "./edit.js";
import {isRender, hostOf, failureOf, groupBy, largestFirst} from "./reports.js";

const named = 3; // waiters, or hosts with the same failure

const kinds = [
  ["lock", "Locks", "doozer lock PATH PROGRAM"],
  ["master", "Masters", "doozer elect PATH ADDRESS PROGRAM"],
  ["service", "Services", "doozer hold PATH PROGRAM"],
];

const fails = (row) => row.failing.length > 0;
const isVacant = (row) => !row.holder && row.failing.some((r) => r.vacant);
const failureKey = (r) => JSON.stringify([r.user, r.step, r.status]);
const failuresFirst = (list, isFailing) => [...list].sort((a, b) => isFailing(b) - isFailing(a));

// withReports adds to each holding the reports about its path. A path that nobody holds gets a row without a holder.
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
  return groupBy(rows, (row) => parentOf(row.file.n))
    .map((rows) => ({dir: parentOf(rows[0].file.n), rows, up: rows.filter((row) => row.holder).length}));
}

// merged makes one row of the unregistered instances of a service that fail in the same way.
const merged = (rows) => groupBy(rows, (row) => row.holder ? row : row.failing.map(failureKey).join())
  .map((same) => ({...same[0], paths: same.length, failing: same.flatMap((row) => row.failing)}));

const section = (key, title, size, ...content) =>
  el("section", {"data-key": key}, el("h2", {}, title, " ", el("span", {class: "quiet"}, number(size))), ...content);

const ageOf = (since) => since ? el("span", {title: "Since " + moment(new Date(since))}, age(Date.now() - new Date(since))) : "–";

const firstSince = (reports) => reports.map((r) => r.since).sort()[0];
const processOf = (r) => hostOf(r) + (r.pid ? ", pid " + r.pid : "");

const instanceOf = (r) => r.command === "hold" ? nameOf(r.path) + " on " : "";

function hostsOf(reports) {
  // A team does not see the names of the hosts of others, so their reports are counted.
  const label = (same) => same[0].host || same.length === 1 ? hostOf(same[0]) : number(same.length) + " clients of " + (same[0].user ?? "admin");
  const hosts = groupBy(reports, hostOf).map(label);
  return hosts.slice(0, named).join(", ") + (hosts.length > named ? " and " + count(hosts.length - named, "other", "others") : "");
}

// expandable shows the summary of equal failures, and each of them after a click.
const expandable = (reports, summary) => el("details", {}, el("summary", {}, summary), el("ul", {}, ...reports.map((r) =>
  el("li", {"data-key": r.id}, instanceOf(r) + processOf(r) + ", since " + moment(new Date(r.since))))));

// failures lists the reports of a row. With isOfMany, the row has no column for the names of their instances.
const failures = ({failing, isOfMany}) => failing.length === 0 ? "none" : el("div", {}, ...groupBy(failing, failureKey).map((same) => {
  const instance = isOfMany && same.length === 1 ? instanceOf(same[0]) : "";
  const text = el("span", {class: "late"}, instance + hostsOf(same) + ": " + failureOf(same[0]) + ", since " + moment(new Date(firstSince(same))));
  return el("div", {"data-key": failureKey(same[0])}, same.length > 1 ? expandable(same, text) : text);
}));

const tally = (dir, up, all) => (labelOf(dir) || "/") + ": " + number(up) + " of " + number(all);

// vacancies has one row for each service or master without an instance.
function vacancies(rows, hasUsers, pastLink) {
  const groups = largestFirst(groupBy(rows.flatMap((row) => row.failing).filter((r) => r.vacant), (r) => r.vacant));
  const state = (same) => same[0].command === "elect" ? "no master" : tally(same[0].vacant, 0, new Set(same.map((r) => r.path)).size);
  return groups.length > 0 && section("vacant", "Without an instance", groups.length, table([
    ["Path", ([r]) => el("a", {href: hrefOf(r.vacant)}, ...titled(r.vacant)), "addr path-cell"],
    ["State", (same) => el("b", {}, state(same)), "holder"],
    hasUsers && ["User", ([r]) => r.user || "–", "user"],
    ["Failures", (failing) => failures({failing, isOfMany: true}), "holder"],
    groups.some(([r]) => r.command === "elect") && ["History", ([r]) => r.command === "elect" ? pastLink(r.vacant) : "–", "terms"],
  ].filter(Boolean), groups, ([r]) => r.vacant));
}

function renders(reports, hasUsers) {
  const keyOf = (r) => r.path + failureKey(r);
  return reports.length > 0 && section("render", "Failing renders", reports.length, table([
    ["Path", ([r]) => el("a", {href: hrefOf(r.root)}, r.path), "addr path-cell"],
    hasUsers && ["User", ([r]) => r.user || "–", "user"],
    ["Hosts", (same) => same.length > 1 ? expandable(same, hostsOf(same)) : processOf(same[0]), "holder"],
    ["Failure", ([r]) => el("span", {class: "late"}, failureOf(r)), "holder"],
    ["Age", (same) => ageOf(firstSince(same)), "num"],
  ].filter(Boolean), largestFirst(groupBy(reports, keyOf)), ([r]) => keyOf(r)));
}

export class LocksPage {
  constructor(element, boot, stream, {onOpen, onPast}) {
    Object.assign(this, {element, boot, stream, onOpen, onPast});
    this.poll = new Poll("/_/held", () => this.draw());
  }

  draw() {
    const {answer, state, isRunning} = this.poll;
    if (!answer || !isRunning) return;
    this.element.classList.toggle("stale", state !== "live");
    const {all, more} = answer, {reports} = this.stream, rows = withReports(all, reports.all);
    const hasUsers = all.some((h) => h.holder.user) || reports.all.some((r) => r.user);
    const ofKind = (kind) => rows.filter((h) => h.kind === kind && !isVacant(h)), vacant = rows.filter(isVacant);
    const sections = failuresFirst(kinds, ([kind]) => ofKind(kind).some(fails)).map(([kind, title, command]) => {
      const rows = ofKind(kind);
      if (rows.length > 0) return section(kind, title, rows.length, ...this.tables(kind, rows, hasUsers));
      return !vacant.some((h) => h.kind === kind) && section(kind, title, 0, el("p", {class: "none"}, "None. To make one: ", el("code", {}, command)));
    });
    const cut = (shown) => el("p", {class: "cut"}, "Only the first " + shown + " are shown. doozer sessions lists all.");
    renew(this.element, vacancies(vacant, hasUsers, (path) => this.pastLink(path)), renders(reports.all.filter(isRender), hasUsers), ...sections,
      more && cut(number(all.length)), reports.count > reports.all.length && cut(number(reports.all.length) + " failures"));
  }

  // tables returns one table for each service, or one for all locks or masters.
  tables(kind, rows, hasUsers) {
    const tableOf = (rows) => table(this.columns(kind, hasUsers, rows.some(fails)), rows, (h) => h.file.n);
    if (kind !== "service") return [tableOf(rows)];
    return groupsOf(rows).map(({dir, rows, up}) => el("div", {"data-key": dir, class: "service"},
      el("h3", {}, el("span", {class: rows.some(fails) ? "late" : "alive"}, tally(dir, up, rows.length)), " ", el("a", {href: hrefOf(dir)}, ...titled(dir))),
      tableOf(merged(rows))));
  }

  columns(kind, hasUsers, hasFailures) {
    const holder = (h) => h.holder ? el("span", {}, this.session(h.holder), h.holder.marked && ", marked to end soon", " ", this.endButton(h.holder)) : "nobody";
    return [
      ["Path", (h) => h.paths > 1 ? number(h.paths) + " instances" : this.link(h.file.n, ...titled(h.file.n)), "addr path-cell"],
      kind !== "lock" && ["Value", (h) => h.holder ? oneLine(h.file) : "–", "addr value-cell"],
      hasUsers && ["User", (h) => (h.holder ?? h.failing[0]).user || "–", "user"],
      ["Holder", (h) => kind === "service" && fails(h) ? el("div", {}, h.holder && holder(h), failures(h)) : holder(h), "holder"],
      ["Address", (h) => h.holder?.addr || "–", "id"],
      ["Age", (h) => ageOf(h.since), "num"],
      kind !== "service" && ["History", (h) => this.pastLink(h.file.n), "terms"],
      kind !== "service" && ["Waiters", (h) => this.waiters(h), "waiters"],
      kind !== "service" && hasFailures && ["Failing candidates", failures, "holder"],
    ].filter(Boolean);
  }

  pastLink(path) { return el("a", {href: hrefOf(path, null, {versions: 1}), onclick: inPage(() => this.onPast(path))}, "Past holders"); }

  endButton(session) {
    const onclick = () => endSession(sessionPath(session), this.boot.name);
    return mayEnd(this.boot, session) && el("button", {class: "link end", "data-key": "end-" + session.id, onclick}, "End session…");
  }

  waiters({line = [], waiting}) {
    if (waiting === 0) return "none";
    return el("ol", {}, ...line.slice(0, named).map((s) => el("li", {"data-key": s.id}, this.session(s), s.user && !s.foreign && el("span", {class: "quiet"}, " " + s.user))),
      waiting > named && el("li", {class: "rest"}, "and " + count(waiting - named, "other", "others")));
  }

  session(session) { return session.foreign ? sessionName(session) : this.link(sessionPath(session), sessionName(session)); }

  link(path, ...text) { return el("a", {href: hrefOf(path), onclick: inPage(() => this.onOpen(path))}, ...text); }
}
