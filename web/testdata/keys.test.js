import test from "node:test";
import assert from "node:assert/strict";
import {parentOf, nameOf, join, isBelow, namesBelow} from "./assets/paths.js";
import {fileOfTyped, labelOf, titleOf, asKeyTree} from "./assets/keys.js";

test("keys are split as the server lists them", () => {
  for (const [file, names] of Object.entries({
    ":service:pg:leader": [":service:*", "pg:*", "leader"], ":service:": [":service:"], ":service::x": [":service:*", ":x"],
    "a:b": ["a:*", "b"], "plain": ["plain"], ":": [":"], ":a:b:*": [":a:*", "b:*"],
  })) {
    const path = "/etcd/kv/" + file;
    assert.deepEqual(namesBelow("/etcd/kv", path), names);
    assert.equal(join(parentOf(path), nameOf(path)), path);
    assert.ok(isBelow(path, parentOf(path)));
  }
  assert.ok(!isBelow("/etcd/kv/:service:", "/etcd/kv/:service:*"));
  assert.deepEqual(namesBelow("/", "/a:b/c:d"), ["a:b", "c:d"]);
  assert.equal(parentOf("/a:/b"), "/a:");
});

test("keys have their real names, without hidden characters", () => {
  assert.equal(titleOf("/etcd/kv/:a%20b:caf%C3%A9%3A1%"), "/a b/café:1");
  assert.equal(titleOf("/etcd/kv/a%E2%80%AEb%FF"), "a%E2%80%AEb%FF");
  assert.equal(labelOf("/etcd/kv/:service:*"), "/service");
  assert.equal(labelOf("/a/b:c%20"), "b:c%20");
});

test("a new key makes the directories above it stale", () => {
  const {rows, dirs} = asKeyTree({rows: [{d: "/etcd/kv", n: ":a:b", now: {}}, {d: "/etcd/kv", n: ":c:d", was: true, now: {r: 7}}]});
  assert.deepEqual(dirs, [{d: "/etcd/kv/:a:*"}, {d: "/etcd/kv"}]);
  assert.deepEqual(rows, [{d: "/etcd/kv/:c:*", n: "d", was: true, now: {r: 7, n: "d"}}]);
});

test("a typed key has one spelling, in whatever case its escapes are", () => {
  assert.equal(fileOfTyped("/etcd/kv//a%3ab%2fc%c3%B6%41"), "/etcd/kv/:a%3Ab:c%C3%B6A");
});
