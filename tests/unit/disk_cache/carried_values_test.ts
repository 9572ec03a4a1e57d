// suite: long
// Which values survive when the disk cache's ring wraps, and what that costs.
import assert from "node:assert/strict";
import { advance, MIB, names, Server, test } from "./disk_server.ts";

const FLAGS = "--disk-cache 8mb";

for (const length of [1100, 30_000, 460_000]) {
  test(`unread values of ${length} bytes all survive in a file that is 70 % full`, async () => {
    const server = new Server(FLAGS), keys = names(Math.floor(5.35 * MIB / length));
    await server.putOnDisk(keys, length);
    await advance(server, 6);
    assert.ok(server.store.disk.head > 16 * MIB);
    assert.equal(await server.ask("EXISTS", ...keys), keys.length);
    assert.equal(await server.countIntact(keys, length), keys.length);
    await server.check(true);
  });
}

test("a full file keeps the values that are read, until they no longer are", async () => {
  const server = new Server(`${FLAGS} --maxmemory 4mb`), keys = names(150);
  await server.putOnDisk(keys);
  for (let round = 0; round < 5; round++) {
    assert.equal(await server.countIntact(keys), keys.length);
    await advance(server, 4, `new${round}.`);
  }
  await advance(server, 40, "last");
  assert.equal(await server.countIntact(keys), 0);
  await server.check(true);
});

test("a full file whose values are all read rewrites a bounded part", async () => {
  const server = new Server(FLAGS), { disk } = server.store;
  for (let round = 0; round < 160; round++) {
    const keys = names(8).map((key) => `${round}${key}`);
    await server.putOnDisk(keys, 32_768);
    await server.countIntact(keys, 32_768);
  }
  const ratio = disk.counter("carriedBytes") / disk.counter("storedBytes");
  assert.ok(ratio > 0.3 && ratio < 0.55, `${ratio}`);
});

test("values that were left behind are saved by a read, or by room that deletions make", async () => {
  for (const isRead of [true, false]) {
    const server = new Server(FLAGS), keys = names(400);
    for (const key of keys) await server.putOnDisk([key], 30_000);
    const kept = keys.slice(-Number(await server.ask("DBSIZE"))), oldest = kept.splice(0, 10);
    if (isRead) await server.countIntact(oldest, 30_000);
    else await server.ask("DEL", ...kept);
    await server.check();
    await advance(server, 2);
    assert.equal(await server.countIntact(oldest, 30_000), 10);
  }
});

test("carrying counts in the write limit", async () => {
  const server = new Server(FLAGS, { bytesPerDayMax: 24 * 10 * MIB }), { disk } = server.store;
  await server.putOnDisk(names(600));
  await advance(server, 6);
  assert.equal(disk.status, "write-limit");
  assert.ok(disk.counter("carriedBytes") > MIB && disk.counter("writtenBytes") < 10.5 * MIB);
  assert.equal(await server.countIntact(names(600)), 600);
});

test("a read error does not stop the ring", async () => {
  const server = new Server(FLAGS);
  await server.putOnDisk(["a"]);
  server.file.before = (operation) => assert.notEqual(operation, "carry");
  await advance(server, 10);
  assert.deepEqual([await server.ask("GET", "a"), server.store.diskTotals().values], [null, 8]);
});

test("space is not reused before the WAL is synced", async () => {
  let isSynced = false;
  const server = new Server(FLAGS, { syncWal: () => () => isSynced }), { disk } = server.store;
  await advance(server, 10);
  assert.ok(disk.head <= 8 * MIB);
  isSynced = true;
  await advance(server, 1);
  assert.ok(disk.head > 8 * MIB);
});

test("a value that many keys share does not make the file count as full", async () => {
  const server = new Server(FLAGS), keys = names(100);
  await server.putOnDisk(keys);
  await server.putOnDisk(["shared"], 100_000);
  for (const key of keys) await server.ask("COPY", "shared", `copy:${key}`);
  await advance(server, 10);
  assert.equal(await server.countIntact(keys), 100);
});
