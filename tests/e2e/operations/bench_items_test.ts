// The benchmark's inference workloads against a real server: they store what they count, and a
// server cannot look fast by answering wrongly.
import assert from "node:assert/strict";
import { itemFill, runOperation } from "../../../bench/peers/serving/item_load.ts";
import {
  embeddings,
  featureRows,
  predictions,
  rowsWithFieldTtls,
} from "../../../bench/peers/serving/items.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";

Deno.test("a fill creates the items that it counts, and only complete replies are timed", async () => {
  await using server = await startServer({ workers: 1 });
  using client = await connect(server.port);
  for (const kind of [predictions(), featureRows(10), rowsWithFieldTtls(20), embeddings()]) {
    const fill = itemFill(server.port, kind);
    const first = await fill((count) => count === 0);
    const keyCount = await fill((count) => count === first);
    assert.equal(keyCount, 2 * first);
    const load = { clients: 2, keyCount, seconds: 0.02 };
    for (const operation of kind.operations) {
      assert.ok((await runOperation(server.port, operation, load)).latencies.total > 0);
    }
    const keyspace = String(plain(await client.command("INFO", "keyspace")));
    assert.ok(keyspace.includes(`keys=${keyCount},expires=${keyCount},`), keyspace);
    await client.command("FLUSHALL");
    await assert.rejects(
      runOperation(server.port, kind.operations.at(-1)!, load),
      /0 values arrived/,
    );
  }
  await client.command("SET", "driver_id:10".padEnd(32, "_") + "0".repeat(12), "text");
  await assert.rejects(itemFill(server.port, featureRows(10))((count) => count === 0), /WRONGTYPE/);
});

Deno.test("the streamed features of a row have TTLs, also after they are refreshed", async () => {
  await using server = await startServer({ workers: 1 });
  using client = await connect(server.port);
  const kind = rowsWithFieldTtls(20);
  await itemFill(server.port, kind)((count) => count === 0);
  const key = "driver_id:20".padEnd(32, "_") + "0".repeat(12);
  const names = await client.command("HKEYS", key) as Uint8Array[];
  const countTtls = async (): Promise<number> => {
    const ttls = await client.command("HTTL", key, "FIELDS", `${names.length}`, ...names);
    return (ttls as number[]).filter((seconds) => seconds > 0).length;
  };
  assert.deepEqual([names.length, await countTtls()], [21, 10]);
  await runOperation(server.port, kind.operations[0], { clients: 1, keyCount: 1, seconds: 0.02 });
  assert.deepEqual([await client.command("HLEN", key), await countTtls()], [21, 10]);
});
