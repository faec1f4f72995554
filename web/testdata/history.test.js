import test from "node:test";
import assert from "node:assert/strict";
import {dayOf, fieldsOf, otherViews, timeIn, zoned} from "./assets/history.js";
import {termOf} from "./assets/versions.js";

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

// inZone returns the result of a function in a time zone.
function inZone(zone, get) {
  const before = process.env.TZ;
  process.env.TZ = zone;
  try {
    return get();
  } finally {
    if (before === undefined) delete process.env.TZ;
    else process.env.TZ = before;
  }
}

test("a link means the same time in each zone", () => {
  const link = inZone("America/St_Johns", () => zoned(timeIn("2026-12-22T02:40")));
  assert.equal(link, "2026-12-22T02:40-03:30");
  assert.deepEqual(inZone("Asia/Tokyo", () => fieldsOf(timeIn(link))), ["2026-12-22", "15:10"]);
});

test("a date means that local day, even one of 25 hours", () => inZone("America/New_York", () => {
  const [since, until] = [false, true].map((isEnd) => timeIn("2026-11-01", 0, isEnd));
  assert.deepEqual([zoned(since), zoned(until)], ["2026-11-01T00:00-04:00", "2026-11-02T00:00-05:00"]);
  assert.deepEqual([fieldsOf(since, false), fieldsOf(until, true)], [["2026-11-01", ""], ["2026-11-01", ""]]);
}));

test("a term lasts from the creation of a lock to its end", () => {
  const at = (second, version) => ({time: "2026-01-01T00:00:0" + second + "Z", ...version});
  const [held, del] = [{held: true}, {del: true}];
  assert.equal(termOf([at(9, del), at(7, held), at(5, held), at(3, del), at(1, held)]), 4000);
  assert.equal(termOf([at(9, del), at(7, held)]), 2000);
  assert.equal(termOf([at(9, del), at(7, {})]), null);
  assert.equal(termOf([at(9, del)]), null);
  assert.equal(termOf([at(9, held), at(7, held)]), null);
});
