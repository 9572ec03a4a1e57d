// suite: long
// Keys that are larger than a bank load again under other hash seeds, and on a replica.
import assert from "node:assert/strict";
import { connect, ErrorReply } from "../support/clients/resp_client.ts";
import { needs } from "../support/needs.ts";
import { until } from "../support/polling.ts";
import { DataDirectory, wholeState } from "../support/servers/data_directory.ts";
import { ask, NodeGroup } from "../support/servers/node_group.ts";
import { type RunningServer, startServer } from "../support/servers/server.ts";
import { largeKey, SMALL_BANK_BYTES, useSmallBanks, WRITES } from "../support/store/large_keys.ts";

const FLAGS = ["--maxmemory", "64mb", "--maxmemory-policy", "noeviction"];

async function storeEachType({ port }: RunningServer, elementBytes: number): Promise<void> {
  using client = await connect(port);
  for (const type of Object.keys(WRITES)) {
    for (const commands of largeKey(type, type + elementBytes, SMALL_BANK_BYTES, elementBytes)) {
      const replies = await client.pipeline(commands);
      assert.deepEqual(replies.filter((reply) => reply instanceof ErrorReply), []);
    }
  }
}

Deno.test("keys larger than a bank survive kill -9, from the WAL and from a snapshot", async () => {
  using _ = useSmallBanks();
  using directory = new DataDirectory();
  const options = { flags: [...directory.flags("interval"), ...FLAGS], workers: 2 };
  let state: string[] = [];
  for (
    const step of [
      (server: RunningServer) => storeEachType(server, 6144),
      async (server: RunningServer) => {
        await storeEachType(server, 500);
        await until("a snapshot", async () => await ask(server, "SAVE") === "+OK");
      },
      () => assert.ok(state.length > 8000),
    ]
  ) {
    await using server = await startServer(options);
    assert.deepEqual(await wholeState(server.port), state);
    await step(server);
    state = await wholeState(server.port);
    await server.kill();
  }
});

Deno.test("a replica loads and follows keys larger than a bank", needs("nats-server"), async () => {
  using _ = useSmallBanks();
  await using group = await NodeGroup.start();
  const primary = await group.primary([await group.add(...FLAGS)]);
  await storeEachType(primary, 6144);
  const replica = await group.add(...FLAGS);
  await storeEachType(primary, 500);
  const state = await wholeState(primary.port);
  await group.stop(primary);
  assert.equal(await group.primary(), replica);
  assert.deepEqual(await wholeState(replica.port), state);
});
