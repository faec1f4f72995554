import test from "node:test";
import assert from "node:assert/strict";
import {rendersOf, matches, mayHaveCaused} from "./assets/reports.js";
import {withReports, groupsOf} from "./assets/locks.js";

test("a file or a directory shows the renders that read it", () => {
  const reports = [["/", "/"], ["/web", "/web"], ["/web/*.c?nf", "/web"], ["/web/**f", "/web"], ["/db/a", "/db/a"]]
    .map(([path, root]) => ({command: "render", path, root})).concat({command: "hold", path: "/db/a", root: "/db/a"});
  for (const [path, isDir, want] of [
    ["/web/a.conf", false, "/ /web /web/*.c?nf /web/**f"], ["/web/x/a.conf", false, "/ /web /web/**f"],
    ["/website", false, "/"], ["/db", true, "/ /db/a"], ["/db/b", false, "/"], ["/ctl/name", false, ""],
  ]) assert.equal(rendersOf(reports, path, isDir).map((r) => r.path).join(" "), want, path);
  assert.equal(matches("/" + "*a".repeat(80) + "b", "/" + "a".repeat(400)), false);
});

test("failing services come first, and failing candidates stand beside their master", () => {
  const held = ["/api/a", "/db/main", "/web/a", "/web/b"].map((n) => ({kind: "service", file: {n}, holder: {}}));
  const rows = withReports(held, [["hold", "/web/c"], ["elect", "/db/main"], ["elect", "/vacant"], ["render", "/api/a"]]
    .map(([command, path]) => ({command, path})));
  assert.deepEqual(rows.filter((r) => r.kind === "master").map((r) => [r.file.n, r.failing.length]), [["/db/main", 1], ["/vacant", 1]]);
  assert.deepEqual(groupsOf(rows.filter((r) => r.kind === "service")).map((g) => [g.up, ...g.rows.map((r) => r.file.n)]),
    [[2, "/web/c", "/web/a", "/web/b"], [1, "/api/a"]]);
});

test("only a change before a failure may have caused it", () => {
  const since = "2026-03-01T02:00:00Z", at = (seconds) => new Date(Date.parse(since) + 1000 * seconds).toISOString();
  for (const [path, time, want] of [
    ["/a", at(-3600), true], ["/a", undefined, true], ["/a", at(0.9), true], ["/a", at(5), false],
    ["/*", at(-5), true], ["/*", at(-3600), false], ["/*", undefined, false], ["/*", at(5), false],
  ]) assert.equal(mayHaveCaused({path: "/a", time}, {path, since}), want, path + " " + time);
});
