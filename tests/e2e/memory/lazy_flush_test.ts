// suite: long
// FLUSHDB ASYNC of one of two databases, across kill -9 and on a replica.
import assert from "node:assert/strict";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { NodeGroup } from "../../support/servers/node_group.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";

const KEYS = 30_000;
const NEW_KEYS = 500;
const LARGE_VALUE = "n".repeat(4000);

function sets(count: number, value: string): string[][] {
  return Array.from({ length: count }, (_, i) => ["SET", `key:${i}`, value]);
}

/** Fills databases 1 and 0, and leaves the latter selected. */
async function fill(client: RespClient): Promise<void> {
  await client.pipeline([["SELECT", "1"], ...sets(KEYS, "kept")]);
  await client.pipeline([["SELECT", "0"], ...sets(KEYS, "old".repeat(100))]);
}

async function assertRefilled(client: RespClient): Promise<void> {
  const replies = await client.pipeline([
    ["DBSIZE"],
    ["GET", "key:0"],
    ["GET", `key:${NEW_KEYS}`],
    ["SELECT", "1"],
    ["DBSIZE"],
  ]);
  assert.deepEqual(replies.map(plain), [NEW_KEYS, LARGE_VALUE, null, "+OK", KEYS]);
}

Deno.test("a full cache is refilled after FLUSHDB ASYNC, and survives kill -9", async () => {
  using data = new DataDirectory();
  const options = { workers: 2, flags: data.flags("always") };
  const server = await startServer(options);
  try {
    using client = await connect(server.port, { timeoutMs: 20_000 });
    await fill(client);
    const limit = `${await infoNumber(client, "used_memory") + 2 ** 18}`;
    assert.equal(plain(await client.command("CONFIG", "SET", "maxmemory", limit)), "+OK");
    await client.pipeline([["FLUSHDB", "ASYNC"], ["BGSAVE"], ...sets(NEW_KEYS, LARGE_VALUE)]);
    await assertRefilled(client);
  } finally {
    await server.kill();
  }
  await using again = await startServer(options);
  using client = await connect(again.port);
  await assertRefilled(client);
});

Deno.test("a replica frees flushed keys in the background", needs("nats-server"), async () => {
  await using group = await NodeGroup.start();
  const [primary, replica] = await group.addPair();
  using writer = await connect(primary.port, { timeoutMs: 20_000 });
  using reader = await connect(replica.port, { timeoutMs: 20_000 });
  await reader.command("READONLY");
  await fill(writer);
  await writer.pipeline([["FLUSHDB", "ASYNC"], ...sets(NEW_KEYS, LARGE_VALUE)]);
  for (const client of [writer, reader]) {
    const freed = (): Promise<number> => infoNumber(client, "lazyfreed_objects");
    await until("the keys are freed", freed, (count) => count === KEYS);
    await until("the keys arrive", () => client.command("DBSIZE"), (count) => count === NEW_KEYS);
    await assertRefilled(client);
  }
});

Deno.test("an upload waits for the memory of flushed keys, and arrives intact", async () => {
  using data = new DataDirectory();
  await using server = await startServer({ workers: 1, flags: data.flags("always") });
  using writer = await connect(server.port, { timeoutMs: 60_000 });
  using reader = await connect(server.port, { timeoutMs: 60_000 });
  const value = "u".repeat(20e6);
  const url = `http://127.0.0.1:${server.httpPort}/v1/keys/new`;
  const script = "for i = 1, 10000 do redis.call('SET', ARGV[1] .. i, string.rep('v', 80)) end";
  const uploads = [
    () => writer.command("SET", "new", value),
    async () => (await fetch(url, { method: "PUT", body: value })).bytes(),
  ];
  await (await fetch(url)).bytes();
  for (const upload of uploads) {
    await writer.pipeline([["FLUSHALL"], ["CONFIG", "SET", "maxmemory", "256mb"], ["SELECT", "1"]]);
    await writer.pipeline([...sets(1000, "kept"), ["SELECT", "0"]]);
    for (let i = 0; i < 30; i++) await writer.command("EVAL", script, "0", `${i}:`);
    const limit = `${await infoNumber(writer, "used_memory") + 2 ** 18}`;
    await writer.pipeline([["CONFIG", "SET", "maxmemory", limit], ["FLUSHDB", "ASYNC"]]);
    await upload();
    assert.ok(plain(await reader.command("GET", "new")) === value);
    assert.equal(await infoNumber(reader, "evicted_keys"), 0);
  }
});
