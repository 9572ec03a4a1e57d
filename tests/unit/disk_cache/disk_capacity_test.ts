// suite: long
// The disk cache through the engine, under loads that fill its memory, its ring or its limits.
import assert from "node:assert/strict";
import { plain } from "../../support/clients/reply_parser.ts";
import { MIB, names, Server, test, valueOf } from "./disk_server.ts";

test("a pipeline's values are read together, and MGET reads any number", async () => {
  const server = new Server(), keys = names(1200);
  await server.putOnDisk(keys, 4096);
  let running = 0, most = 0;
  server.file.before = async () => {
    most = Math.max(most, ++running);
    await null;
    running--;
  };
  // Stop the clock, because a slow batch yields, and then reads its remaining values again.
  const { now } = performance, nowMs = performance.now();
  performance.now = () => nowMs;
  const replies = await server.client.pipeline(keys.slice(0, 100).map((key) => ["GET", key]))
    .finally(() => performance.now = now);
  assert.deepEqual(replies.map(plain), keys.slice(0, 100).map((key) => valueOf(key, 4096)));
  assert.ok(most > 8 && server.file.reads === 100, `${most} at once, ${server.file.reads} in all`);
  assert.deepEqual(await server.ask("MGET", ...keys), keys.map((key) => valueOf(key, 4096)));
  await server.check();
});

test("a command that reads more than 128 MiB from disk gets errors, and loses nothing", async () => {
  const server = new Server("--disk-cache 256mb --cache-rule *\tpersist=no"), keys = names(34);
  await server.putOnDisk(keys, 4 * MIB);
  const script =
    "local t = {} for i, k in ipairs(KEYS) do t[i] = redis.pcall('getrange', k, 0, 1) end return t";
  const replies = await server.ask("EVAL", script, "34", ...keys) as string[];
  assert.deepEqual(replies.slice(0, 32), keys.slice(0, 32).map((key) => key.slice(0, 2)));
  assert.match(replies[33], /TOOLARGE/);
  assert.equal(await server.ask("DBSIZE"), 34);
});

test("while the disk cannot be written, large values are evicted and keys on disk stay", async () => {
  let nowMs = Date.now();
  const server = new Server("", { nowMs: () => nowMs }), { disk } = server.store;
  await server.putOnDisk(names(50));
  await server.ask("SET", "small", "1");
  server.file.before = (operation) => {
    if (operation === "write") throw new Error("ENOSPC");
  };
  await server.fill("a", 300, 100_000);
  assert.ok(disk.counter("disk_failed") > 100 && disk.status === "failed");
  assert.equal(await server.ask("EXISTS", "small", ...names(50)), 51);
  assert.equal(server.mover.logged.length, 1);
  assert.match(server.mover.logged[0], /cannot be written \(ENOSPC\)/);
  server.file.before = () => {};
  nowMs += 1000;
  await server.fill("b", 1, 100_000);
  assert.equal(disk.status, "ok");
  await server.check();
});

test("the write limit allows an hour's share at once, and more as time passes", async () => {
  let nowMs = Date.now();
  const server = new Server("", { nowMs: () => nowMs, bytesPerDayMax: 48 * MIB }),
    { disk } = server.store;
  await server.fill("a", 250, 100_000);
  assert.ok(disk.counter("writtenBytes") < 3.2 * MIB && disk.counter("write_limit") > 30);
  nowMs += 3_600_000;
  await server.fill("b", 50, 100_000);
  assert.ok(disk.counter("writtenBytes") > 4 * MIB && disk.counter("writtenBytes") < 5.4 * MIB);
  assert.equal(server.mover.logged.length, 1);
});

test("small keys and keys under evict=no stay in memory, and nothing is evicted while the disk has room", async () => {
  const server = new Server("--cache-rule kept*\tevict=no");
  await server.client.pipeline([
    ["SET", "kept", valueOf("kept")],
    ...names(2000).map((key) => ["SET", key, "1"]),
  ]);
  await server.fill("a", 1500, 30_000);
  assert.equal(server.store.totals().evicted, 0);
  assert.equal(await server.ask("GET", "kept"), valueOf("kept"));
  assert.equal(server.file.reads, 0);
  await server.check(true);
});

test("keys on disk take at most half of the memory", async () => {
  const server = new Server("--maxmemory 4mb --disk-cache-min-bytes 256"), long = "k".repeat(900);
  await server.fill(long, 9000, 400);
  assert.ok(server.store.diskTotals().keyBytes < 2.5 * MIB);
  assert.ok(server.store.disk.counter("memory_full") > 1000);
  assert.match(
    server.mover.logged.join("\n"),
    /^the disk cache loses values because their keys.*$/,
  );
  assert.equal(await server.ask("GET", `${long}8999`), valueOf(8999, 400));
  await server.check();
});

test("stale small keys do not crowd large values out of memory and disk", async () => {
  const server = new Server("--maxmemory 8mb");
  await server.fill("small", 10_000, 1000);
  await server.fill("a", 1000, 20_000);
  assert.ok(Number(await server.ask("EXISTS", ...names(1000).map((_, i) => `a${i}`))) > 950);
  await server.check();
});

test("the disk thread stops backing off when large values replace small keys", async () => {
  const server = new Server("--maxmemory 8mb"), { demoter } = server.mover;
  await server.fill("small", 10_000, 1000);
  assert.ok(demoter.step()! > 0);
  assert.equal(demoter.isSampleOutdated, false);
  for (let i = 0; i < 20; i++) await server.ask("SET", `a${i}`, valueOf(0, 100_000));
  assert.equal(demoter.isSampleOutdated, true);
});

test("the disk thread stops backing off after a large command has emptied memory", async () => {
  const server = new Server();
  const { demoter } = server.mover;
  await server.putOnDisk(names(10), 4096);
  server.store.disk.demandBytes = server.store.account.limitBytes;
  assert.ok(demoter.step()! > 0);
  assert.equal(demoter.isSampleOutdated, true);
  assert.equal(demoter.step(), null);
});

test("a write to a large value on disk needs no memory for the copy that was read", async () => {
  const server = new Server();
  await server.putOnDisk(names(100));
  await server.putOnDisk(["big"], 10 * MIB);
  await server.ask("SET", "small", "1");
  assert.equal(await server.ask("APPEND", "big", "x"), 10 * MIB + 1);
  assert.equal(server.store.totals().evicted, 0);
  await server.check();
});

test("a write needs no memory for an evicted value that the disk thread still holds", async () => {
  const server = new Server();
  await server.putOnDisk(names(100));
  await server.ask("SET", "big", valueOf("big", 10 * MIB));
  server.file.before = (operation) => {
    if (operation === "sync") server.path.replies(`SETRANGE next ${10 * MIB} x\r\n`);
  };
  server.mover.moveBatch();
  assert.equal(await server.ask("EXISTS", "next", ...names(100)), 101);
  await server.check();
});

test("RENAME, MOVE and COPY leave values on disk, and evict nothing", async () => {
  const server = new Server(), keys = names(30);
  await server.putOnDisk(keys, MIB);
  assert.equal(await server.ask("COPY", "k0", "copy"), 1);
  assert.equal(await server.ask("MOVE", "copy", "1"), 1);
  assert.equal(server.file.reads, 0);
  await server.client.pipeline([["MULTI"], ...keys.map((key) => ["RENAME", key, `new${key}`]), [
    "EXEC",
  ]]);
  assert.equal(server.store.diskTotals().values, 31);
  assert.ok(await server.ask("GET", "newk7") === valueOf("k7", MIB));
  await server.check(true);
});

test("the ring evicts its oldest values, and EXISTS does not report those that go next", async () => {
  const server = new Server("--disk-cache 8mb"), { disk } = server.store, keys = names(400);
  for (const key of keys) await server.putOnDisk([key], 30_000);
  const kept = Number(await server.ask("DBSIZE"));
  assert.ok(kept > 240 && kept + disk.counter("disk_full") === 400, String(kept));
  const reported = Number(await server.ask("EXISTS", ...keys));
  assert.ok(reported < kept && reported > 220, `${reported} of ${kept}`);
  await server.putOnDisk(["x0", "x1"], 100_000);
  assert.deepEqual(
    await server.ask("MGET", ...keys.slice(-reported)),
    keys.slice(-reported).map((key) => valueOf(key, 30_000)),
  );
  await server.check();
});

test("a write waits for the disk thread while that keeps up, and otherwise evicts", async () => {
  const server = new Server("", { waitMs: 60_000 }), { disk, account } = server.store;
  server.mover.step();
  let count = 0;
  while (disk.hasRoom(account, 1, 101_000)) {
    await server.ask("SET", `k${count++}`, valueOf(0, 100_000));
  }
  const writing = server.ask("SET", "next", valueOf(0, 100_000));
  assert.equal(disk.counter("writeWaits"), 1);
  while (server.mover.step() === 0);
  assert.equal(await writing, "+OK");
  assert.equal(server.store.totals().evicted, 0);
  const warnings: string[] = [];
  server.path.engine.services.log = (_, text) => warnings.push(text);
  disk.readyUntilMs = 1;
  for (let i = 0; i < 50; i++) await server.ask("SET", `k${count++}`, valueOf(0, 100_000));
  assert.ok(disk.counter("disk_behind") > 0);
  assert.match(warnings.join("\n"), /^the disk cache has not written a batch.*$/);
});

test("keys on disk are not evicted for memory that they cannot free", async () => {
  const server = new Server(), { store } = server;
  await server.putOnDisk(names(100));
  const otherWrite = store.stage(store.shards[0], 10 * MIB)!;
  assert.match(String(await server.ask("SETRANGE", "a", `${10 * MIB}`, "x")), /OOM/);
  otherWrite.discard();
  await server.ask("SET", "small", "1");
  const upload = store.stageReceived(store.shards[0], 10 * MIB)!;
  assert.match(String(await server.ask("SETRANGE", "a", `${10 * MIB}`, "x")), /OOM/);
  upload.discard();
  assert.equal(store.totals().evicted, 0);
});

test("common embeddings move to disk, and so do answers that compress below the threshold", async () => {
  const server = new Server("--compress-min-bytes 2kb");
  await server.putOnDisk(["vector"], 1536);
  await server.putOnDisk(["answer"], 7000);
  assert.equal(server.store.diskTotals().valueBytes, 1536 + 7000);
  await server.check(true);
});

test("unread keys on disk make way for hashes in use", async () => {
  const server = new Server("--maxmemory 8mb"), vector = valueOf(0, 6144);
  await server.fill("k".repeat(900), 5000, 1024);
  let misses = 0;
  for (let round = 0; round < 8; round++) {
    misses = 0;
    for (const key of names(850)) {
      if (await server.ask("HEXISTS", key, "vector") === 1) continue;
      misses++;
      await server.ask("HSET", key, "vector", vector);
      await server.settle();
    }
  }
  assert.ok(misses < 10, `${misses} misses`);
});

test("keys on disk outlast an import of hashes, but not hashes that are needed again", async () => {
  const server = new Server("--maxmemory 8mb"), { disk } = server.store, vector = valueOf(0, 6144);
  await server.putOnDisk(names(700).map((key) => key.padEnd(900)), 1024);
  for (const keyCount of [Infinity, 1200]) {
    for (let i = 0; i < 6000; i++) {
      await server.ask("HSET", `hash${i % keyCount}`, "vector", vector);
      if (i % 20 === 0) await server.settle();
    }
    assert.equal(disk.counter("memory_full") > 0, keyCount !== Infinity);
  }
});

test("evictions of values that cannot move are counted, with one warning", async () => {
  const server = new Server("--maxmemory 4mb"), { disk } = server.store;
  for (const key of names(500)) await server.ask("HSET", key, "field", valueOf(key, 2000));
  await server.fill("small", 8000, 900);
  const small = disk.counter("too_small"), other = disk.counter("not_string");
  assert.ok(small > 3000 && other > 400 && small + other === server.store.totals().evicted);
  assert.match(
    server.mover.logged.join("\n"),
    /^the disk cache cannot take most evicted values.*$/,
  );
});

test("a write that needs more memory than its arguments evicts nothing while the disk keeps up", async () => {
  const server = new Server("", { waitMs: 60_000 }), { store } = server;
  await server.fill("a", 200, 100_000);
  assert.equal(await server.ask("SETRANGE", "big", `${4 * MIB}`, "x"), 4 * MIB + 1);
  await server.settle();
  assert.deepEqual([store.totals().evicted, store.account.overdraftBytes], [0, 0]);
});
