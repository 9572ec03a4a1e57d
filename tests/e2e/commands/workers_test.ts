// Several workers on one port and one store. Writes are atomic and visible on all workers, and each
// worker can list the others' connections.

import assert from "node:assert/strict";
import { platform } from "../../../src/runtime/platform.ts";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { readInfo, readStats } from "../../support/servers/server_numbers.ts";
import { pool, server, WORKERS } from "./workers_setup.ts";

const POOL = 8 * WORKERS;

async function clientsPerWorker(client: RespClient): Promise<number[]> {
  const info = await readInfo(client);
  return Array.from({ length: WORKERS }, (_, i) => info.number(`worker${i}_clients`));
}

Deno.test("workers share the connections of one port and INFO shows how", async () => {
  const counts = await until(
    "INFO counts every connection",
    () => clientsPerWorker(pool[0]!),
    (each) => each.reduce((total, one) => total + one, 0) === pool.length,
  );
  // Without SO_REUSEPORT, the first worker to wake may accept a whole burst.
  if (platform.hasReusePort) assert.ok(counts.every((count) => count > 0), `per worker: ${counts}`);
  assert.deepEqual((await readStats(pool[0]!)).connections_per_worker, counts);
  assert.equal((await readInfo(pool[0]!)).number("connected_clients"), pool.length);
});

Deno.test("all workers get a share of a few hundred connections", async () => {
  const base = await clientsPerWorker(pool[0]!);
  const spreads: string[] = [];
  const totals = new Array<number>(WORKERS).fill(0);
  let uneven = 0;
  for (let round = 0; round < 20; round++) {
    const clients = await Promise.all(Array.from({ length: POOL }, () => connect(server.port)));
    const counts = await until(
      "INFO counts the pool",
      async () => (await clientsPerWorker(pool[0]!)).map((count, i) => count - base[i]!),
      (each) => each.reduce((total, one) => total + one, 0) === POOL,
    );
    counts.forEach((count, i) => totals[i]! += count);
    if (Math.max(...counts) > 2 * Math.min(...counts)) uneven++;
    spreads.push(counts.join("/"));
    for (const client of clients) client.close();
    await until(
      "they have gone",
      () => clientsPerWorker(pool[0]!),
      (each) => each.every((count, i) => count === base[i]),
    );
  }
  console.log(`pools of ${POOL} over ${WORKERS} workers: ${spreads.join(" ")}; total ${totals}`);
  console.log(`${uneven} of 20 were worse than 2 to 1`);
  assert.ok(totals.every((total) => total > 20 * POOL / 8), `per worker: ${totals}`);
});

Deno.test("a value set through one connection is seen by all others", async () => {
  for (let round = 0; round < 50; round++) {
    const writer = pool[round % pool.length]!;
    assert.equal(plain(await writer.command("SET", "seen", String(round))), "+OK");
    const seen = await Promise.all(pool.map((client) => client.command("GET", "seen")));
    assert.ok(seen.every((value) => plain(value) === String(round)), `round ${round}`);
  }
  await Promise.all(
    pool.map((client) => client.pipeline(Array.from({ length: 500 }, () => ["INCR", "counted"]))),
  );
  assert.equal(plain(await pool[0]!.command("GET", "counted")), String(pool.length * 500));
  assert.equal(plain(await pool[1]!.command("FLUSHDB")), "+OK");
  const sizes = await Promise.all(pool.map((client) => client.command("DBSIZE")));
  assert.ok(sizes.every((size) => plain(size) === 0));
});

Deno.test("CLIENT LIST shows the connections of all workers, from any worker", async () => {
  await Promise.all(pool.map((c, i) => c.command("CLIENT", "SETNAME", `pool-${i}`)));
  const lists = await Promise.all(pool.map((client) => client.command("CLIENT", "LIST")));
  for (const list of lists) {
    const lines = String(plain(list)).trimEnd().split("\n");
    assert.equal(lines.length, pool.length);
    const ids = lines.map((line) => Number(/^id=(\d+) /.exec(line)?.[1]));
    assert.equal(new Set(ids).size, ids.length, "ids are unique over the workers");
    for (const [i, client] of pool.entries()) {
      const line = lines.find((one) => one.includes(`addr=127.0.0.1:${client.localPort} `));
      assert.match(String(line), new RegExp(` name=pool-${i} `));
    }
  }
});

Deno.test("CLIENT KILL ends a connection of any worker", async () => {
  const victims = await Promise.all(Array.from({ length: POOL }, () => connect(server.port)));
  try {
    const ids = await Promise.all(victims.map((client) => client.command("CLIENT", "ID")));
    for (const [i, victim] of victims.entries()) {
      const killed = await pool[0]!.command("CLIENT", "KILL", "ID", String(plain(ids[i]!)));
      assert.equal(plain(killed), 1);
      await victim.ended();
    }
    const gone = await pool[0]!.command("CLIENT", "KILL", "ID", String(plain(ids[0]!)));
    assert.equal(plain(gone), 0);
    assert.equal(plain(await pool[0]!.command("PING")), "+PONG");
  } finally {
    for (const victim of victims) victim.close();
  }
});

Deno.test("SCAN returns every key, whichever worker runs each step", async () => {
  assert.equal(plain(await pool[0]!.command("FLUSHALL")), "+OK");
  const count = 5000;
  await pool[0]!.pipeline(Array.from({ length: count }, (_, i) => ["SET", `scan:${i}`, "v"]));
  const seen = new Set<string>();
  let cursor = "0";
  for (let step = 0; step < count; step++) {
    const client = pool[step % pool.length]!;
    const reply = plain(await client.command("SCAN", cursor, "COUNT", "50")) as [string, string[]];
    for (const key of reply[1]) seen.add(key);
    cursor = reply[0];
    if (cursor === "0") break;
    // The index grows meanwhile.
    await client.pipeline(Array.from({ length: 50 }, (_, i) => ["SET", `more:${step}:${i}`, "v"]));
  }
  assert.equal(cursor, "0");
  for (let i = 0; i < count; i++) assert.ok(seen.has(`scan:${i}`), `scan:${i}`);
});
