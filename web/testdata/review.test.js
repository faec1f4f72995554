import test from "node:test";
import assert from "node:assert/strict";
import {Reviews, acceptRival, guarded, guardOfDialog, guardOfDraft, maxReviews, overrule, rivalOf} from "./assets/review.js";

/** @type {(path: string, rev: number, sourceRev?: number) => import("./assets/review.js").Item} */
const item = (path, rev, sourceRev = 1) => ({path, id: `${path}@${rev}`, isDefault: true, versions: [[path, rev], [`/source${path}`, sourceRev]]});

const newReviews = () => new Reviews(() => {});

test("only the reader's check accepts a later version, and only that one", () => {
  const review = newReviews().of("copy");
  review.begin([item("/a", 2), item("/b", 3), item("/c", 4), item("/d", 5)]);
  const later = [item("/a", 2), item("/b", 7), item("/c", 8), item("/d", 5, 9), item("/new", 0)];
  review.begin(later);
  assert.deepEqual(guarded({}, review.guardOf(later)), {chosen: "/a@2"});
  review.check([later[1]], true);
  assert.deepEqual(guarded({}, review.guardOf(later)), {chosen: "/a@2 /b@7"});
  assert.throws(() => review.guardOf([item("/b", 10)]), RangeError);
});

test("a write ends a review, and what it has left out stays unchecked", () => {
  const review = newReviews().of("copy"), items = [item("/a", 2), item("/host", 3), item("/hotfix", 4)];
  review.begin(items);
  review.check([items[1]], false);
  review.end([items[0], items[1], item("/hotfix", 5)]);
  const next = [item("/a", 6), items[1], item("/hotfix", 5)];
  review.begin(next);
  assert.deepEqual(next.map((i) => review.isChecked(i)), [true, false, false]);
});

test("an earlier entry of the browser's history takes no decision back", () => {
  const reviews = newReviews(), host = item("/host", 2);
  reviews.of("copy").begin([host]);
  const earlier = structuredClone(reviews.saved);
  reviews.of("copy").check([host], false);
  const reloaded = newReviews();
  reloaded.restore(structuredClone(reviews.saved));
  reloaded.restore(earlier);
  assert.deepEqual([reloaded.of("copy").covers(host), reloaded.of("copy").isChecked(host)], [true, false]);
});

test("a tab keeps its latest reviews", () => {
  const reviews = newReviews(), a = item("/a", 2);
  for (let i = 0; i <= maxReviews; i++) reviews.of(i).begin([a]);
  assert.deepEqual([0, 1, maxReviews].map((i) => reviews.of(i).covers(a)), [false, true, true]);
});

test("a draft replaces only the rival that the reader was asked about", () => {
  const draft = {from: {rev: 1}};
  rivalOf(draft, {rev: 2});
  assert.equal(rivalOf(draft, {rev: 3}).rev, 2);
  assert.deepEqual(guarded({}, guardOfDraft(draft)), {rev: 1});
  acceptRival(draft, {rev: 3});
  overrule(draft);
  assert.deepEqual(guarded({}, guardOfDraft(draft)), {rev: 3});
  assert.equal(rivalOf(draft, {rev: 4}).rev, 4);
});

test("a request cannot bring its own guard", () => {
  assert.throws(() => guarded({rev: 2}, guardOfDialog({rev: 1})), TypeError);
  assert.throws(() => guarded({}, {fields: {rev: 2}}), TypeError);
});
