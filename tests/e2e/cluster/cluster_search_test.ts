// suite: long
// Search indexes in a real shard group: every node finds the primary's writes, before and after a
// failover.
import assert from "node:assert/strict";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { ask, NodeGroup } from "../../support/servers/node_group.ts";
import type { RunningServer } from "../../support/servers/server.ts";

async function find(node: RunningServer): Promise<string[]> {
  const [, ...keys] = await ask(node, "FT.SEARCH", "i", "*", "NOCONTENT") as string[];
  return keys.sort();
}

/** Adds a hash, and waits until a node finds that and all others, and nothing else. */
async function addAnd(to: RunningServer, key: string, seen: RunningServer, all: string[]) {
  assert.equal(await ask(to, "HSET", key, "field", "value"), 1);
  await until(
    `${all} are found`,
    async () => String(await find(seen)) === String(all),
  );
}

Deno.test({
  name: "a replica indexes hashes written after FT.CREATE, and a new node indexes all of them",
  ...needs("nats-server"),
  async fn() {
    await using group = await NodeGroup.start();
    await group.add();
    const first = await group.primary(), second = await group.add();
    assert.equal(await ask(first, "FT.CREATE", "i", "SCHEMA", "field", "TAG"), "+OK");
    await until("the index follows", async () => {
      return (await ask(second, "FT._LIST") as string[]).length === 1;
    });
    assert.deepEqual(await find(second), []);
    await addAnd(first, "a", second, ["a"]);
    await addAnd(first, "b", second, ["a", "b"]);
    assert.equal(await ask(first, "DEL", "a"), 1);
    assert.equal(await ask(first, "SAVE"), "+OK");
    await first.stop();
    group.nodes.splice(group.nodes.indexOf(first), 1);
    assert.equal(await group.primary(), second);
    const third = await group.add();
    await addAnd(second, "c", third, ["b", "c"]);
    assert.deepEqual(await find(second), ["b", "c"]);
  },
});
