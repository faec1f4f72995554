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

test("links lead only to the hosts of other members", () => {
  const members = [{addr: "a:1", self: true}, {addr: "a:2"}, {addr: "b:1"}, {addr: "[::2]:1"}, {addr: "x/y@z:1"}];
  assert.deepEqual(otherViews(members, {protocol: "https:", hostname: "a", port: "80"}).map((v) => v.origin), ["https://b:80", "https://[::2]:80"]);
});
