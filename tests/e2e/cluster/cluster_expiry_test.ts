// suite: long
// A replica frees expired keys about as soon as its primary does.
import assert from "node:assert/strict";
import { needs } from "../../support/needs.ts";
import { ask, NodeGroup } from "../../support/servers/node_group.ts";
import { connect } from "../../support/clients/resp_client.ts";

const TURNS = 80;
const VALUE = "x".repeat(10_000);

Deno.test("short-lived keys do not pile up on a replica", needs("nats-server"), async () => {
  await using group = await NodeGroup.start();
  const [primary, replica] = await group.addPair();
  using client = await connect(primary.port, { timeoutMs: 20_000 });
  for (let turn = 0; turn < TURNS; turn++) {
    const keys = Array.from({ length: 10 }, (_, i) => `${turn}:${i}`);
    await client.pipeline(keys.map((key) => ["SET", key, VALUE, "PX", "100"]));
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  const expired = Number(/expired_keys:(\d+)/.exec(`${await ask(replica, "INFO", "stats")}`)![1]);
  assert.ok(expired > TURNS * 10 / 2, `the replica has freed only ${expired} keys`);
});
