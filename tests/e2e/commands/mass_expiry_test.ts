// suite: long
// Many keys that expire at the same time, also during a kill.
import assert from "node:assert/strict";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber, readInfo } from "../../support/servers/server_numbers.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

const STORM_KEYS = 30_000;
const STORM_TTL_MS = 2000;
const BATCH = 1000;

/** Stores keys that all expire in STORM_TTL_MS. */
async function fillStorm(client: RespClient, count: number): Promise<void> {
  const value = "x".repeat(64);
  for (let from = 0; from < count; from += BATCH) {
    const batch = Array.from(
      { length: BATCH },
      (_, i) => ["SET", `storm:${from + i}`, value, "PX", String(STORM_TTL_MS)],
    );
    for (const reply of await client.pipeline(batch)) assert.equal(plain(reply), "+OK");
  }
}

const size = async (client: RespClient) => plain(await client.command("DBSIZE")) as number;

for (const workers of [1, 4]) {
  Deno.test(`keys that expire together are deleted soon by ${workers} workers, and others stay`, async () => {
    using clock = new ServerClock();
    await using server = await startServer({ clock, workers, flags: ["--maxmemory", "256mb"] });
    using client = await connect(server.port);
    using reader = await connect(server.port);
    const others = Array.from({ length: 500 }, (_, i) => `other:${i}`);
    await client.pipeline(others.map((key, i) => ["SET", key, key, ...i % 2 ? ["EX", "900"] : []]));
    await fillStorm(client, STORM_KEYS);
    const full = await readInfo(client), before = full.number("expired_keys");
    clock.advance(STORM_TTL_MS + 1000);
    const isRunning = { value: true };
    const reading = (async () => {
      for (let i = 0; isRunning.value; i++) {
        const key = others[i % others.length];
        assert.equal(plain(await reader.command("GET", key)), key);
        const found = plain(await reader.command("GET", `storm:${i * 7 % STORM_KEYS}`));
        assert.equal(found, null, "a value that has expired");
      }
    })();
    await until("the storm is over", () => size(client), (count) => count === others.length);
    isRunning.value = false;
    await reading;
    const info = await readInfo(client);
    assert.equal(info.number("expired_keys") - before, STORM_KEYS);
    const used = info.number("used_memory"), usedBefore = full.number("used_memory");
    assert.ok(used < usedBefore / 2, `${used} of ${usedBefore} bytes are still in use`);
    assert.ok(info.number("expire_cycle_cpu_milliseconds") > 0);
    for (const key of others) assert.equal(plain(await client.command("GET", key)), key);
    // A quiet second later nothing is late any more, and nothing waits.
    await until("no lag", async () => {
      clock.advance(100);
      return await infoNumber(client, "expiry_lag_ms") === 0;
    });
    assert.equal(await infoNumber(client, "expired_stale_perc"), 0);
  });
}

Deno.test("kill -9 during mass expiry brings no expired key back", async () => {
  using clock = new ServerClock();
  using data = new DataDirectory();
  const flags = [...data.flags("always"), "--maxmemory", "256mb"];
  const count = 30_000, remade = Array.from({ length: 300 }, (_, i) => `storm:${i * 90}`);
  const kept = Array.from({ length: 100 }, (_, i) => `storm:${i * 90 + 1}`);
  const server = await startServer({ clock, workers: 2, flags });
  try {
    using client = await connect(server.port);
    await client.pipeline(
      Array.from(
        { length: 500 },
        (_, i) => ["SET", `other:${i}`, "o", ...i % 2 ? ["EX", "900"] : []],
      ),
    );
    await fillStorm(client, count);
    // Some are kept from expiring: a replay must not drop them before it has met this.
    await client.pipeline(kept.map((name) => ["PERSIST", name]));
    clock.advance(STORM_TTL_MS + 1000);
    await until("it has begun", () => size(client), (left) => left < count);
    // New lives, by commands that would leave parts of the old value.
    const made = await client.pipeline(
      remade.map((name, i) => i % 2 ? ["APPEND", name, "new"] : ["SETRANGE", name, "0", "new"]),
    );
    for (const reply of made) assert.equal(plain(reply), 3);
  } finally {
    await server.kill();
  }
  await using again = await startServer({ clock, workers: 2, flags });
  using client = await connect(again.port);
  assert.equal(await size(client), 500 + kept.length + remade.length);
  for (const name of remade) assert.equal(plain(await client.command("GET", name)), "new");
  for (const name of kept) assert.equal(plain(await client.command("TTL", name)), -1);
});
