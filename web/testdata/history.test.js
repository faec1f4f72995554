import test from "node:test";
import assert from "node:assert/strict";
import {dayOf, otherViews, timeIn} from "./assets/history.js";

test("days end at the local midnight", () => {
  const now = new Date(2026, 0, 1, 0, 0, 1);
  assert.match(dayOf(new Date(2026, 0, 1), now), /^Today, Thursday/);
  assert.match(dayOf(new Date(2025, 11, 31, 23, 59, 59), now), /^Yesterday, Wednesday/);
  assert.match(dayOf(new Date(2025, 11, 30, 23, 59, 59), now), /^Tuesday/);
});

test("a filter without a valid time is none", () => {
  for (const text of ["", "soon", "99999999999d"]) assert.equal(timeIn(text), null);
});

test("links lead only to other hosts that know more", () => {
  const member = (addr, day, self) => ({addr, self, journalSince: day && "2026-01-0" + day + "T00:00:00Z"});
  const members = [member("a:1", 1, true), member("b:1", 3), member("[::2]:1", 2), member("c:1", 6), member("d:1"), member("x/y@z:1", 1)];
  const views = otherViews(members, new Date("2026-01-05"), {protocol: "https:", port: "80"});
  assert.deepEqual(views.map((v) => v.origin), ["https://[::2]:80", "https://b:80"]);
});
