import test from "node:test";
import assert from "node:assert/strict";
import {diff, marked, spelled, spelledLine} from "./assets/diff.js";
import {dots} from "./assets/masks.js";

// shown returns the masked lines of a diff, with brackets around the marks.
const shown = (...lines) => marked(lines.map(([k, t, p]) => ({k, t, p})), true)
  .map((parts) => parts.map(({text, isMarked}) => isMarked ? "[" + spelled(text) + "]" : text).join(""));

test("a changed secret is marked, and stays masked", () => {
  const line = (sign, password) => [sign, `{"token":"same","password":"${password}"}`, `{"token":"${dots}","password":"${dots}"}`];
  assert.deepEqual(shown(line("-", "hunter2"), line("+", 'hunter\\"}3')), Array(2).fill(`{"token":"${dots}","password":"[${dots}]"}`));
});

test("changes that nobody could see are marked, also in adjacent lines", () => {
  assert.deepEqual(shown(["-", "a=1\r"], ["-", "b = 2"], ["-", "c"], ["-", "d=4"], ["+", "a=1"], ["+", "b =\u00a02"], ["+", "c "], ["+", "d=5"]),
    ["a=1[‹CR›]", "b =[ ]2", "c", "d=[4]", "a=1", "b =[‹U+00A0›]2", "c[ ]", "d=[5]"]);
});

test("the diff of any two short texts has both, with the fewest changes", () => {
  const texts = Array.from({length: 62}, (_, n) => [...(n + 2).toString(2).slice(1)]);
  const common = (a, b) => !a.length || !b.length ? 0 :
    a[0] === b[0] ? 1 + common(a.slice(1), b.slice(1)) : Math.max(common(a.slice(1), b), common(a, b.slice(1)));
  for (const a of texts) {
    for (const b of texts) {
      const lines = diff(a.join("\n"), b.join("\n")), without = (kind) => lines.filter((l) => l.kind !== kind).map((l) => l.text);
      assert.deepEqual([without("+"), without("-"), lines.length], [a, b, a.length + b.length - common(a, b)]);
    }
  }
});

test("a whole line names its invisible characters, but keeps an emoji", () => {
  assert.equal(spelledLine("a\u200b\u200e\u00ad\x1bb\u200d\u{e0041}"), "a‹U+200B›‹U+200E›‹U+00AD›‹U+001B›b‹U+200D›‹U+E0041›");
  assert.equal(spelledLine("👩\u200d💻\t\r"), "👩\u200d💻\t\r");
});
