// Expiry as clients see it: its forecast, TTL rules, and recovery after a kill.
import assert from "node:assert/strict";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { readInfo, readStats } from "../../support/servers/server_numbers.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

Deno.test("EXPIRY FORECAST, STATS, INFO and /metrics report the same forecast", async () => {
  using clock = new ServerClock();
  await using server = await startServer({ clock, workers: 2 });
  using client = await connect(server.port);
  const ttls: [number, number][] = [[300, 8], [200, 30], [100, 300], [50, 3000], [25, 90_000]];
  for (const [count, seconds] of ttls) {
    await client.pipeline(
      Array.from({ length: count }, (_, i) => ["SET", `${seconds}:${i}`, "v", "EX", `${seconds}`]),
    );
  }
  await client.command("SET", "without", "v");
  const told = plain(await client.command("EXPIRY", "FORECAST")) as unknown[];
  const keys = (from: unknown[]) =>
    from.flatMap((each, i) => i % 2 ? [(each as unknown[])[1]] : []);
  assert.deepEqual(told.filter((_, i) => i % 2 === 0), ["1s", "10s", "1m", "10m", "1h"]);
  assert.deepEqual(keys(told), [0, 300, 500, 600, 650]);
  type Forecast = Record<string, { keys: number; bytes: number }>;
  const stats = await until(
    "the estimate is made",
    async () => (await readStats(client)).expiry_forecast as Forecast,
    (forecast) => forecast["1h"].keys === 650,
  );
  assert.deepEqual(Object.keys(stats), ["1s", "10s", "1m", "10m", "1h"]);
  assert.ok(stats["1h"].bytes > 650 * 32 && stats["1h"].bytes < 650 * 200);
  assert.match((await readInfo(client)).text("expiring_within_1m"), /^keys=\d+,bytes=\d+$/);
  const metrics = await (await fetch(`http://127.0.0.1:${server.httpPort}/metrics`)).text();
  assert.match(metrics, /^mayfly_expiring_soon_keys\{within="3600"\} 650$/m);
  assert.match(metrics, /^mayfly_expiry_lag_seconds /m);
  assert.match(
    String(plain(await client.command("EXPIRY", "NONSENSE"))),
    /^-ERR unknown subcommand/,
  );
});

Deno.test("TTL rules are reported, changed at run time and rewritten", async () => {
  using clock = new ServerClock();
  const flags = ["--ttl-rule", "a:*=60", "--ttl-rule", "b:*=0", "--default-ttl", "500"];
  await using server = await startServer({ clock, flags });
  using client = await connect(server.port);
  const get = async (name: string) =>
    (plain(await client.command("CONFIG", "GET", name)) as string[])[1];
  assert.equal(await get("ttl-rule"), "a:*=60 b:*=0");
  assert.equal(await get("default-ttl"), "500");
  assert.equal(await get("active-expire-effort"), "1");
  const info = await readInfo(client);
  assert.equal(info.text("ttl_rule0"), 'prefix="a:",seconds=60');
  assert.equal(info.number("default_ttl_seconds"), 500);
  await client.command("MSET", "a:1", "v", "b:1", "v", "c", "v");
  const ttl = async (key: string) => plain(await client.command("TTL", key)) as number;
  assert.deepEqual([await ttl("a:1"), await ttl("b:1"), await ttl("c")], [60, -1, 500]);
  const set = async (...pairs: string[]) => plain(await client.command("CONFIG", "SET", ...pairs));
  assert.equal(await set("default-ttl", "0", "active-expire-effort", "10"), "+OK");
  assert.match(String(await set("active-expire-effort", "11")), /between 1 and 10/);
  assert.match(String(await set("ttl-jitter", "101")), /between 0 and 100/);
  assert.match(String(await set("ttl-rule", "x*=1")), /immutable/);
  await client.command("SET", "c", "v");
  assert.equal(await ttl("c"), -1);
  assert.equal((await readInfo(client)).number("active_expire_effort"), 10);
  const put = await fetch(`http://127.0.0.1:${server.httpPort}/v1/keys/a:2`, {
    method: "PUT",
    body: "v",
  });
  assert.ok(put.ok);
  await put.body?.cancel();
  assert.deepEqual(await ttl("a:2"), 60);
});

Deno.test("after kill -9 every key keeps the expiry time from its rule and jitter", async () => {
  using data = new DataDirectory();
  const flags = [...data.flags("always"), "--default-ttl", "1000", "--ttl-jitter", "40"];
  const names = Array.from({ length: 200 }, (_, i) => `key:${i}`);
  const moments = async (client: RespClient) =>
    (await client.pipeline(names.map((name) => ["PEXPIRETIME", name]))).map(plain);
  const server = await startServer({ workers: 2, flags });
  let before: unknown[] = [];
  try {
    using client = await connect(server.port);
    await client.pipeline(
      names.map((name, i) => ["SET", name, "1", ...i % 3 ? ["EX", "700"] : []]),
    );
    await client.pipeline(names.slice(0, 40).map((name) => ["EXPIRE", name, "900"]));
    await client.pipeline(names.slice(20, 60).map((name) => ["INCR", name]));
    before = await moments(client);
  } finally {
    await server.kill();
  }
  assert.ok(new Set(before).size > 150, "moments are spread");
  await using again = await startServer({ workers: 2, flags });
  using client = await connect(again.port);
  assert.deepEqual(await moments(client), before);
});
