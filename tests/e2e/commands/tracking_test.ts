// Client-side caching: no client keeps a stale value, however the key was changed.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { startServer } from "../../support/servers/server.ts";
import { CachingClient, settled } from "./tracking_setup.ts";

Deno.test("no client keeps a stale copy after a write, expiry, eviction or flush", async () => {
  await using server = await startServer({ workers: 2, flags: ["--maxmemory", "8mb"] });
  const options = [[], [], ["NOLOOP"], ["BCAST"], ["BCAST", "PREFIX", "k1"], [], [], []];
  const clients = await Promise.all(
    options.map((words) => CachingClient.open(server.port, ...words)),
  );
  const writers = await Promise.all(Array.from({ length: 4 }, () => connect(server.port)));
  let seed = 11;
  const random = (below: number) => (seed = (seed * 48271) % 2147483647) % below;
  const key = () => `k${random(60)}`;
  const writes: (() => string[][])[] = [
    () => [["SET", key(), `${random(1e6)}`]],
    () => [["SET", key(), `${random(1e6)}`, "PX", `${1 + random(30)}`]],
    () => [["DEL", key(), key()]],
    () => [["MULTI"], ["INCRBY", "k60", "1"], ["SET", key(), "in-exec"], ["EXEC"]],
    () => [["EVAL", "redis.call('SET', KEYS[1], ARGV[1])", "1", key(), `${random(1e6)}`]],
    () => [["RENAME", "k60", key()]],
    () => [["SET", `big${random(1000)}`, "x".repeat(12_000)]],
  ];
  const untilMs = performance.now() + 3000;
  const writing = writers.map(async (writer, i) => {
    for (let step = 0; performance.now() < untilMs; step++) {
      await writer.pipeline(writes[random(writes.length)]());
      if (i === 0 && step % 200 === 199) await writer.command("FLUSHALL");
    }
  });
  // Those with a prefix may keep what has it alone.
  const reading = clients.map(async (client, i) => {
    const read = () => client.get(i === 4 ? `k1${random(10)}` : key());
    while (performance.now() < untilMs) {
      await read();
      // A cache hit involves no I/O, so this loop would starve the writers.
      await setImmediate();
    }
    // The last write may have been a flush.
    await Promise.all(writing);
    for (let more = 0; more < 20; more++) await read();
  });
  await Promise.all([...writing, ...reading]);
  await settled(server, clients);
  const copies = clients.reduce((sum, client) => sum + client.copies.size, 0);
  assert.ok(copies > 20, `${copies} copies`);
  for (const client of [...clients, ...writers]) client.close();
});

Deno.test("CLIENT TRACKING REDIRECT notifies a client on any worker", async () => {
  await using server = await startServer({ workers: 2 });
  using writer = await connect(server.port);
  for (let round = 0; round < 8; round++) {
    using reader = await connect(server.port);
    const listener = await connect(server.port);
    const id = await listener.command("CLIENT", "ID") as number;
    await listener.command("SUBSCRIBE", "__redis__:invalidate");
    const wrong = plain(await reader.command("CLIENT", "TRACKING", "ON", "REDIRECT", "999999"));
    assert.match(String(wrong), /does not exist/);
    const on = await reader.command("CLIENT", "TRACKING", "ON", "REDIRECT", `${id}`);
    assert.equal(plain(on), "+OK");
    assert.equal(await reader.command("CLIENT", "GETREDIR"), id);
    await reader.command("GET", "a");
    await writer.command("SET", "a", `${round}`);
    assert.deepEqual(plain(await listener.reply()), ["message", "__redis__:invalidate", ["a"]]);
    await writer.command("FLUSHALL");
    assert.deepEqual(plain(await listener.reply()), ["message", "__redis__:invalidate", null]);
    listener.close();
    await until(
      "the reader knows that nobody is told",
      async () => String(plain(await reader.command("CLIENT", "LIST"))),
      (list) => /flags=tR /.test(list),
    );
  }
});
