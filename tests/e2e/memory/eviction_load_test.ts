// suite: long
// Eviction under every policy, with values of many sizes, and across a kill.
import assert from "node:assert/strict";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { payload } from "../../support/data/payload.ts";
import {
  connect,
  encodeCommand,
  plain,
  type RespClient,
} from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";
import { fill, MIB, VALUE } from "./eviction_setup.ts";
import { EVICT_ANY_KEY } from "../../support/eviction_flags.ts";

const LEAST = [...EVICT_ANY_KEY, "--maxmemory", String(16 * MIB)];

async function present(client: RespClient, prefix: string, count: number): Promise<number> {
  const keys = Array.from({ length: count }, (_, i) => `${prefix}:${i}`);
  return plain(await client.command("EXISTS", ...keys)) as number;
}

Deno.test("every usage-based policy keeps hot keys", async () => {
  for (const policy of ["allkeys-lru", "allkeys-lfu", "volatile-lru", "volatile-lfu"]) {
    const options = policy.startsWith("volatile") ? ["EX", "1000"] : [];
    await using server = await startServer({
      workers: 2,
      flags: [...LEAST, "--maxmemory-policy", policy],
    });
    using client = await connect(server.port, { timeoutMs: 30_000 });
    await fill(client, "hot", 0, 1000, ...options);
    for (let round = 0; round < 40; round++) {
      await present(client, "hot", 1000);
      const reads = Array.from({ length: 1000 }, (_, i) => ["GET", `hot:${i}`]);
      await client.pipeline(reads);
      await fill(client, "cold", round * 1000, (round + 1) * 1000, ...options);
    }
    const kept = await present(client, "hot", 1000);
    assert.ok(kept > 950, `${policy} kept ${kept} of 1000 that were read all the time`);
    assert.ok(await infoNumber(client, "evicted_keys") > 20_000);
    assert.ok(await infoNumber(client, "used_memory") <= 16 * MIB * 1.01);
    assert.equal(await infoNumber(client, "out_of_memory_replies"), 0);
  }
});

Deno.test("volatile policies evict only keys with a TTL, and volatile-ttl the soonest to expire", async () => {
  for (const policy of ["volatile-ttl", "volatile-random"]) {
    await using server = await startServer({
      workers: 1,
      flags: [...LEAST, "--maxmemory-policy", policy],
    });
    using client = await connect(server.port, { timeoutMs: 30_000 });
    await fill(client, "stay", 0, 2000);
    await fill(client, "late", 0, 2000, "EX", "100000");
    await fill(client, "soon", 0, 40_000, "EX", "1000");
    assert.equal(await present(client, "stay", 2000), 2000);
    if (policy === "volatile-ttl") assert.ok(await present(client, "late", 2000) > 1900);
    // Without any that expires there is nothing to let go.
    await client.command("FLUSHALL");
    let refused = 0;
    for (let i = 0; i < 40 && refused === 0; i++) {
      const calls = Array.from({ length: 1000 }, (_, j) => ["SET", `stay:${i * 1000 + j}`, VALUE]);
      const replies = (await client.pipeline(calls)).map(plain);
      refused = replies.filter((reply) => String(reply).startsWith("-OOM")).length;
    }
    assert.ok(refused > 0, `${policy} let keys go that do not expire`);
    assert.equal(await infoNumber(client, "evicted_keys") > 0, true);
  }
});

Deno.test("eviction frees memory for other value sizes, large values, MSET and APPEND", async () => {
  await using server = await startServer({ workers: 2, flags: LEAST });
  using client = await connect(server.port, { timeoutMs: 30_000 });
  const sizes = [10, 5000, 100, 15_000, 1, 700, 60_000, 3_000_000, 40];
  for (const [round, size] of sizes.entries()) {
    const value = payload(size, round), count = Math.ceil(20 * MIB / (size + 100));
    for (let at = 0; at < Math.min(count, 60_000); at += 200) {
      const calls = Array.from(
        { length: 200 },
        (_, i) =>
          i % 50 !== 0
            ? ["SET", `${size}:${at + i}`, value]
            : size > 10_000
            ? ["APPEND", `a:${size}:${at + i}`, value]
            : ["MSET", `m:${at + i}`, value, `n:${at + i}`, value, `o:${at + i}`, value],
      ).slice(0, Math.max(1, count - at));
      for (const reply of await client.pipeline(calls)) {
        assert.ok(!String(plain(reply)).startsWith("-"), `${size}: ${plain(reply)}`);
      }
    }
    assert.ok(await infoNumber(client, "used_memory") <= 16 * MIB * 1.05, `${size}`);
  }
  assert.deepEqual(
    plain(await client.command("SET", "large", payload(20 * MIB, 1))),
    "-OOM command not allowed when used memory > 'maxmemory'.",
  );
  assert.ok(await infoNumber(client, "used_memory") > 4 * MIB, "what can never fit emptied it");
});

Deno.test("a kill brings no evicted key back, and a smaller maxmemory evicts while loading", async () => {
  using data = new DataDirectory();
  const flags = data.flags("always"), keys = 45_000;
  const server = await startServer({
    workers: 2,
    flags: [...flags, ...EVICT_ANY_KEY, "--maxmemory", "32mb"],
  });
  let before: number[];
  try {
    using client = await connect(server.port, { timeoutMs: 30_000 });
    await fill(client, "k", 0, keys);
    assert.ok(await infoNumber(client, "evicted_keys") > 10_000);
    before = await presentKeys(client, keys);
    // What goes ahead of need is written a moment later; a question that comes after it is answered after it.
    await client.command("SET", "last", "x");
  } finally {
    await server.kill();
  }
  {
    await using again = await startServer({
      workers: 1,
      flags: [...flags, ...EVICT_ANY_KEY, "--maxmemory", "64mb"],
    });
    using client = await connect(again.port, { timeoutMs: 30_000 });
    const after = new Set(await presentKeys(client, keys)), known = new Set(before);
    const back = [...after].filter((key) => !known.has(key));
    assert.deepEqual(back, [], "keys that had gone are there again");
    // Ahead of need a few more may have gone between the look and the kill.
    assert.ok(after.size > before.length * 0.95, `${after.size} of ${before.length}`);
  }
  {
    await using smaller = await startServer({ workers: 1, flags: [...flags, ...LEAST] });
    using client = await connect(smaller.port, { timeoutMs: 30_000 });
    assert.ok(await infoNumber(client, "used_memory") <= 16 * MIB);
    const left = await presentKeys(client, keys);
    assert.ok(left.length > 9000 && left.length < before.length * 0.6, `${left.length}`);
    // The clock goes on while loading, so what was written last is what is left: 95 % of it about, by samples; of
    // entries let go by chance it would be 66 %.
    assert.ok(left.filter((key) => key > keys * 0.6).length > left.length * 0.8);
    await fill(client, "new", 0, 2000);
  }
  await using last = await startServer({
    workers: 1,
    flags: [...flags, ...EVICT_ANY_KEY, "--maxmemory", "64mb"],
  });
  using client = await connect(last.port, { timeoutMs: 30_000 });
  assert.ok((await presentKeys(client, keys)).length < before.length * 0.6, "loaded whole again");
});

async function presentKeys(client: RespClient, count: number): Promise<number[]> {
  // Reads count as uses, also after a restart.
  await client.command("CLIENT", "NO-TOUCH", "ON");
  const found: number[] = [];
  for (let at = 0; at < count; at += 1000) {
    const calls = Array.from({ length: 1000 }, (_, i) => ["EXISTS", `k:${at + i}`]);
    (await client.pipeline(calls)).forEach((reply, i) => {
      if (plain(reply) === 1) found.push(at + i);
    });
  }
  return found;
}

Deno.test("a burst of large values from many clients is accepted, and leaves a full cache", async () => {
  using data = new DataDirectory();
  await using server = await startServer({
    workers: 2,
    flags: [...EVICT_ANY_KEY, "--maxmemory", "64mb", ...data.flags("interval")],
  });
  using client = await connect(server.port, { timeoutMs: 60_000 });
  await fill(client, "k", 0, 60_000);
  const value = payload(MIB, 5), each = 50;
  await Promise.all(Array.from({ length: 12 }, async (_, number) => {
    using writer = await connect(server.port, { timeoutMs: 60_000 });
    // Sent without a look at the replies, so that the disk is what is waited for.
    for (let i = 0; i < each; i++) {
      await writer.send(encodeCommand(["SET", `large:${number}:${i}`, value]));
    }
    for (let i = 0; i < each; i++) assert.equal(plain(await writer.reply()), "+OK");
  }));
  assert.equal(await infoNumber(client, "out_of_memory_replies"), 0);
  assert.ok(await infoNumber(client, "used_memory") > 48 * MIB);
});

Deno.test("EXEC at a full cache evicts enough for its commands", async () => {
  using data = new DataDirectory();
  await using server = await startServer({
    workers: 2,
    flags: [...LEAST, ...data.flags("interval")],
  });
  using client = await connect(server.port, { timeoutMs: 30_000 });
  await fill(client, "k", 0, 20_000);
  for (let round = 0; round < 100; round++) {
    const writes = Array.from({ length: 50 }, (_, i) => ["SET", `t:${round}:${i}`, VALUE]);
    const replies = await client.pipeline([["MULTI"], ...writes, ["EXEC"]]);
    assert.deepEqual(plain(replies.at(-1)!), writes.map(() => "+OK"), `round ${round}`);
  }
  assert.equal(await infoNumber(client, "out_of_memory_replies"), 0);
});
