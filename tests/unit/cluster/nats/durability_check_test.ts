// Which NATS versions and numbers of copies keep acknowledged writes.
import assert from "node:assert/strict";
import { assessDurability } from "../../../../src/cluster/nats/durability_check.ts";

Deno.test("assessDurability() judges by the oldest server and the number of copies", () => {
  assert.deepEqual(assessDurability(["2.15.1", "2.12.0-RC.1", "3.0.0"], 3), {
    natsVersion: "2.12.0-RC.1",
    copies: 3,
    risks: [],
  });
  assert.deepEqual(assessDurability(["2.15.1", "2.11.9"], 5).risks, [
    "NATS 2.11.9 is older than 2.12",
  ]);
  assert.deepEqual(assessDurability(["2.9.25"], 1).risks, [
    "NATS 2.9.25 is older than 2.12 and can lose data in a crash",
    "JetStream keeps 1 copy until 3 NATS servers are available",
  ]);
});
