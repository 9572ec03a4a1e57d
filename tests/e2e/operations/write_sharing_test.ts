// suite: long
// The figures for how many writes share a write to the WAL, and an fsync.
import assert from "node:assert/strict";
import { connect } from "../../support/clients/resp_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { readInfo, readStats } from "../../support/servers/server_numbers.ts";
import { startServer } from "../../support/servers/server.ts";

Deno.test("STATS, INFO and /metrics count the writes per WAL write and per fsync", async () => {
  using data = new DataDirectory();
  await using server = await startServer({ workers: 2, flags: data.flags("always") });
  using client = await connect(server.port);
  const statsAfter = async (writes: number, load: () => Promise<unknown>) => {
    await client.command("CONFIG", "RESETSTAT");
    const before = await readInfo(client);
    await load();
    const stats = await readStats(client), info = await readInfo(client);
    const added = (name: string) => info.number(name) - before.number(name);
    assert.equal(added("log_writes"), writes);
    for (
      const [name, per] of [
        ["writes_per_wal_write", "log_frames"],
        ["writes_per_fsync", "log_syncs"],
      ]
    ) {
      const mean = writes === 0 ? 0 : writes / added(per);
      assert.equal(stats[name], Math.round(mean * 1000) / 1000, name);
      assert.equal(info.text(name), mean.toFixed(2));
    }
    return stats;
  };
  const stats = await statsAfter(
    1000,
    () =>
      Promise.all(Array.from({ length: 20 }, async (_, id) => {
        using writer = await connect(server.port);
        for (let i = 0; i < 50; i++) await writer.command("SET", `${id}:${i}`, "v");
      })),
  );
  assert.equal(stats.batch_avg_size, 1);
  assert.ok(Number(stats.writes_per_fsync) > 1);

  // The writes of a micro-batch are one record.
  await statsAfter(3200, () => client.pipeline(Array(3200).fill(["INCR", "n"])));
  await statsAfter(0, () => client.pipeline(Array(100).fill(["SETNX", "n", "unchanged"])));
  await statsAfter(1, () => client.command("MSET", "a", "1", "b", "2"));
  await statsAfter(1, () => client.pipeline([["MULTI"], ["INCR", "a"], ["INCR", "b"], ["EXEC"]]));
  await statsAfter(1, () => client.command("EVAL", "return redis.call('INCR', KEYS[1])", "1", "a"));
  const metrics = await (await fetch(`http://127.0.0.1:${server.httpPort}/metrics`)).text();
  assert.match(metrics, /^mayfly_log_writes_total 4203$/m);
});

Deno.test("without a WAL, STATS reports 0 writes per WAL write and per fsync", async () => {
  await using server = await startServer({ workers: 1 });
  using client = await connect(server.port);
  await client.command("SET", "a", "1");
  const stats = await readStats(client);
  assert.deepEqual([stats.writes_per_wal_write, stats.writes_per_fsync], [0, 0]);
});
