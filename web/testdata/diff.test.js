import test from "node:test";
import assert from "node:assert/strict";
import {marked, spelled} from "./assets/diff.js";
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
