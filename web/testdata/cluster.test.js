import test from "node:test";
import assert from "node:assert/strict";
import {hostProblem} from "./assets/cluster.js";

test("the disk of a dead host has a problem", () => {
  const disk = {host: "a:1"}, alive = {addr: "a:1", role: "voter", silenceNs: 1e6}, gone = {...alive, role: "gone"};
  assert.ok(hostProblem(disk, {members: [{...alive, silenceNs: 9e9}], former: []}));
  assert.ok(hostProblem(disk, {members: [], former: [gone]}));
  assert.ok(!hostProblem(disk, {members: [alive], former: [gone]})); // it was restarted
  assert.ok(!hostProblem(disk, {members: [alive, {...gone, addr: "b:1"}], former: []}));
});
