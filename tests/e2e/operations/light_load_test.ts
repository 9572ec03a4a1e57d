// suite: long
// The ticks of a real server under light load.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";
import { readInfo } from "../../support/servers/server_numbers.ts";

const KEYS = 64;

Deno.test("workers stop ticking under light load, and resume for keys that expire soon", async () => {
  using clock = new ServerClock();
  await using server = await startServer({ workers: 2, clock });
  using client = await connect(server.port);
  const url = `http://127.0.0.1:${server.httpPort}`;
  const tickCounts = async () => {
    const text = await (await fetch(`${url}/metrics`)).text();
    const lines = text.matchAll(/^mayfly_event_loop_lag_seconds_count\S+ (\d+)/gm);
    return [...lines].map((line) => Number(line[1]));
  };
  const ticksDuringReads = async () => {
    const before = await tickCounts();
    assert.equal(before.length, 2);
    for (let i = 0; i < 10; i++) await Promise.all([client.command("GET", "key"), sleep(100)]);
    return (await tickCounts()).map((count, i) => count - before[i]);
  };
  const script = `for i = 1, ${KEYS} do redis.call('SET', i, 'value', 'PX', 500) end`;
  for (let round = 1; round <= 2; round++) {
    await until("the ticks sleep", ticksDuringReads, (counts) => Math.max(...counts) === 1);
    await client.command("EVAL", script, "0");
    await until("all workers tick", ticksDuringReads, (counts) => Math.min(...counts) >= 8);
    clock.advance(501);
    const expired = async () => (await readInfo(client)).number("expired_keys");
    await until("the keys are deleted", expired, (count) => count === round * KEYS);
  }
});
