// The cached reply of CLUSTER SLOTS.
import assert from "node:assert/strict";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { createBoard } from "../../../support/engine/node_pair.ts";

Deno.test("CLUSTER SLOTS is encoded once for each topology and version of RESP", () => {
  const cluster = createBoard(1), path = new EnginePath(null, [], { cluster });
  const slots = () => path.replies("cluster slots\r\n"), facts = cluster.facts!, first = slots();
  assert.match(first, /^\*2\r\n\*3\r\n:0\r\n:8191\r\n[^]*\*0\r\n$/);
  // Published facts never change, so only a new encoding would see this.
  Object.assign(facts.groups[0].slots[0], [1]);
  assert.equal(slots(), first);
  cluster.setFacts(facts);
  assert.equal(slots(), first.replace(":0\r\n", ":1\r\n"));
  path.replies("hello 3\r\n");
  assert.match(slots(), /%0\r\n$/);
});
