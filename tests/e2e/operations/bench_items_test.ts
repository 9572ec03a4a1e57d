// The benchmark's inference workloads against a real server: they store what they count, and a
// server cannot look fast by answering wrongly.
import assert from "node:assert/strict";
import { itemFill, runOperation } from "../../../bench/peers/serving/item_load.ts";
import { embeddings, featureRows, predictions } from "../../../bench/peers/serving/items.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";

Deno.test("a fill creates the items that it counts, and only complete replies are timed", async () => {
  await using server = await startServer({ workers: 1 });
  using client = await connect(server.port);
  for (const kind of [predictions(), featureRows(10), embeddings()]) {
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
