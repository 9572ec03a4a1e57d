// suite: long
// SWAPDB is atomic for the clients of other workers, and for those of a replica.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { needs } from "../../support/needs.ts";
import { NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";

const SWAPS = 150, CLIENTS = 3;
const SWAPS_AND_FLUSHES: Readonly<Record<string, string[][]>> = {
  "a pipeline": [["SWAPDB", "0", "1"], ["FLUSHDB"]],
  "a transaction": [["MULTI"], ["SWAPDB", "0", "1"], ["FLUSHDB"], ["EXEC"]],
  "a script": [["EVAL", "redis.call('SWAPDB', 0, 1) redis.call('FLUSHDB')", "0"]],
  "a function": [["FCALL", "swap", "0"]],
};
const LIBRARY = `#!lua name=swaps
  redis.register_function('swap', function() redis.call('SWAPDB', 0, 1) redis.call('FLUSHDB') end)`;

for (const [name, commands] of Object.entries(SWAPS_AND_FLUSHES)) {
  Deno.test(`no client sees the flush of a database that ${name} has swapped out`, async () => {
    await using server = await sharedServer({ workers: 3 });
    using swapper = await connect(server.port);
    await swapper.pipeline([
      ["SET", "key", "value"],
      ["SELECT", "1"],
      ["FUNCTION", "LOAD", LIBRARY],
    ]);
    const seen = new Set<unknown>();
    const probes = Array(50).fill([["GET", "key"], ["SET", "key", "value", "XX", "GET"]]).flat();
    let isDone = false;
    const clients = Promise.all(Array.from({ length: CLIENTS }, async () => {
      using client = await connect(server.port);
      do for (const reply of await client.pipeline(probes)) seen.add(plain(reply)); while (!isDone);
    }));
    for (let i = 0; i < SWAPS; i++) await swapper.pipeline([["SET", "key", "value"], ...commands]);
    isDone = true;
    await clients;
    assert.deepEqual([...seen], ["value"]);
    assert.equal(plain(await swapper.command("DBSIZE")), 0);
  });
}

Deno.test("a replica's clients see no such flush either", needs("nats-server"), async (test) => {
  await using group = await NodeGroup.start();
  const [primary, replica] = await group.addPair("--workers", "2");
  using swapper = await connect(primary.port);
  const setUp = [["SET", "key", "value"], ["SELECT", "1"], ["FUNCTION", "LOAD", LIBRARY]];
  await swapper.pipeline(setUp);
  await untilReply(replica, /^value$/, "GET", "key");
  for (const [name, commands] of Object.entries(SWAPS_AND_FLUSHES)) {
    await test.step(name, async () => {
      const seen = new Set<unknown>();
      const probes = Array(500).fill(["GET", "key"]);
      const clients = Promise.all(Array.from({ length: CLIENTS }, async () => {
        using client = await connect(replica.port);
        while (!seen.has(name)) {
          for (const reply of await client.pipeline(probes)) seen.add(plain(reply));
        }
      }));
      for (let i = 0; i <= SWAPS; i++) {
        await swapper.pipeline([["SET", "key", i < SWAPS ? "value" : name], ...commands]);
      }
      await clients;
      assert.ok(!seen.has(null));
    });
  }
});
