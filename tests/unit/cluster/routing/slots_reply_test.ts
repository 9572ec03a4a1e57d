// The cached reply of CLUSTER SLOTS.
import assert from "node:assert/strict";
import type { MemberFacts } from "../../../../src/process/shared_cluster_state.ts";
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

Deno.test("CLUSTER SLOTS names a silent primary while its group elects another", () => {
  const cluster = createBoard(1);
  const path = new EnginePath(null, [], { cluster });
  const facts = cluster.facts!;
  const [own, other] = facts.groups;
  const lastPrimary = { ...other.members[0], health: "suspect" } as const;
  const replica = { ...other.members[0], role: "replica" } as const;
  const elsewhere = { node: "n3", address: "10.0.0.3:7001", ports: { plain: "10.0.0.3:7001" } };
  const slots = (...members: MemberFacts[]) => {
    const groups = [own, { ...other, members, lastPrimary }];
    cluster.setFacts({ ...facts, groups, isSettling: true });
    return path.replies("cluster slots\r\n");
  };
  assert.match(
    slots(lastPrimary, { ...replica, ...elsewhere }),
    /^\*2\r\n[^]*10\.0\.0\.1[^]*10\.0\.0\.2[^]*10\.0\.0\.3/,
  );
  assert.match(slots(lastPrimary), /^-CLUSTERDOWN/, "no node is left to take over");
  assert.match(slots(replica), /^-CLUSTERDOWN/, "the primary has restarted as a replica");
});
