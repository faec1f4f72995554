import test from "node:test";
import assert from "node:assert/strict";
import {mayWrite, placeToWrite} from "./assets/rights.js";

const team = {mayWrite: true, writes: ["/billing", "/etcd/kv/:billing", "/etcd/kv/:billing:*"]};

test("a user may write only at and below its paths", () => {
  for (const path of ["/billing", "/billing/a/b", "/etcd/kv/:billing:a", "/etcd/kv/:billing:a:*"]) assert.ok(mayWrite(team, path), path);
  for (const path of ["/", "/billing-old", "/shared/a", "/etcd/kv", "/etcd/kv/:billings"]) assert.ok(!mayWrite(team, path), path);
  assert.ok(!mayWrite({mayWrite: true, writes: ["/"]}, "/ctl/name"));
  assert.ok(mayWrite({mayWrite: true}, "/ctl/name"));
  assert.ok(!mayWrite({mayWrite: false}, "/a"));
});

test("a new file is offered where the user may write", () => {
  assert.deepEqual(["/", "/billing/a", "/shared", "/etcd/kv"].map((dir) => placeToWrite(team, dir)), ["/billing", "/billing/a", undefined, "/etcd/kv/:billing:*"]);
});
