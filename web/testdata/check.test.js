import test from "node:test";
import assert from "node:assert/strict";
import {doubtOf} from "./assets/check.js";

test("values that may be mistakes are doubted, and others not", async () => {
  for (const [path, before, text, want] of [
    ["/a.json", "", '{"a": 1}', null],
    ["/a.json", "", '{"a": 1,\n"b": 2,\n}', "This is not valid JSON: see line 3."],
    ["/a", '{"a": 1}', "{a: 1}", "This is not valid JSON: see line 1."],
    ["/a.json", "", '{"a": [1,\n2,],\n"b": 2\n}', "This is not valid JSON: see line 2."],
    ["/a.json", "", '{"a": {}, "b": [[], "\\"]"],\n"c": True,\n"d": 1}', "This is not valid JSON: see line 2."],
    ["/a.json", "", "[\n1,\n'a'\n]", "This is not valid JSON: see line 3."],
    ["/a.json", "", '[\n"a,\n"b"\n]', "This is not valid JSON: see line 2."],
    ["/a.json", "", '{"a": 1\n"b": 2\n}', "This is not valid JSON: see line 2."],
    ["/a.json", "", '{"a":\n[1]\n\n', "This is not valid JSON: see line 2."],
    ["/a.json", "", "{}\n{}\n", "This is not valid JSON: see line 2."],
    ["/a", "{a", "{b", null],
    ["/a", "7", "seven", null],
    ["/a.json", "", "", null],
  ]) assert.equal(await doubtOf(path, before, text), want, path + " " + text);
});

test("a text that the server has not checked does not pass for valid", async (t) => {
  t.mock.method(globalThis, "fetch", async () => new Response("too large\n", {status: 413}));
  assert.equal(await doubtOf("/a.yml", "", "a: 1"), "The syntax was not checked: too large.");
});
