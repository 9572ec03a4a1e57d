// The memory of hashes that share their field names.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { PackingSchedule } from "../../../../src/store/store.ts";
import {
  FEATURE_COUNT,
  featureName,
  featurePairs,
  rowKey,
  type RowWriter,
  thinnedRow,
  wholeRow,
  writeRows,
} from "../../../support/data/feature_rows.ts";
import {
  NO_EVICTION,
  PACKED_BYTES_MAX,
  SMALL,
  startTable,
} from "../../../support/engine/row_table.ts";
import { checkInvariants } from "../../../support/store/store_invariants.ts";

const ROWS = 1000;

function inParts(size: number): RowWriter {
  return (n) => {
    const pairs = featurePairs(n);
    return Array.from(
      { length: FEATURE_COUNT / size },
      () => ["HSET", rowKey(n), ...pairs.splice(0, 2 * size)],
    );
  };
}

Deno.test("rows share their names, however they are written", async () => {
  const withSetEx: RowWriter = (n) => [["HSETEX", rowKey(n), "FIELDS", "30", ...featurePairs(n)]];
  const ways = { wholeRow, withSetEx, views: inParts(6), singly: inParts(1) };
  for (const [way, write] of Object.entries(ways)) {
    const { client, store, ask, expectDense } = startTable();
    await writeRows(client, 3 * ROWS, write);
    expectDense(way);
    assert.equal(store.totals().schemas, 1);
    assert.deepEqual(await ask("HGETALL", rowKey(ROWS)), featurePairs(ROWS));
    assert.ok(store.uncompressedBytes() > 3 * ROWS * (featurePairs(0).join("").length + 5 * 30));
    // A row that is being built already has the whole table's schema.
    await client.pipeline(write(-1).slice(0, 4));
    assert.equal(store.totals().schemas, 1);
  }
});

Deno.test("names that are data, or that one key repeats, get no schema", async () => {
  const ways: RowWriter[] = [
    (n) => wholeRow(n, n),
    (n) => [[...wholeRow(n)[0], `item_${n}`, "1"]],
    () => [["DEL", rowKey(0)], ...wholeRow(0)],
  ];
  for (const write of ways) {
    const [on, off] = [startTable(), startTable()];
    off.store.sharesNames = false;
    for (const { client } of [on, off]) await writeRows(client, ROWS, write);
    assert.equal(on.rowBytes(), off.rowBytes());
  }
});

Deno.test("a schema is freed with its last row, however that goes", async () => {
  const endings: Record<string, RowWriter> = {
    deletion: (n) => [["DEL", rowKey(n)]],
    "a string of the same size": (n) => [["SET", rowKey(n), "s".repeat(188)]],
    "the last field": (n) => [["HDEL", rowKey(n), ...featurePairs(n)]],
    "a long value": (n) => [["HSET", rowKey(n), "long", "v".repeat(4097)]],
    expiry: (n) => [["PEXPIRE", rowKey(n), "10"]],
    flush: () => [["FLUSHALL"]],
    "lazy flush": (
      n,
    ) => [
      ["SELECT", "1"],
      ["SET", `${n}`, "v"],
      ["SELECT", "0"],
      ...n === 199 ? [["FLUSHDB", "ASYNC"]] : [],
    ],
    eviction: (n) => Array.from({ length: 300 }, (_, i) => ["SET", `${n}:${i}`, "v".repeat(190)]),
  };
  for (const [ending, write] of Object.entries(endings)) {
    const { path, client, store } = startTable(SMALL);
    await writeRows(client, 200);
    assert.equal(store.totals().schemas, 1);
    path.clock.advance(60_000);
    await writeRows(client, 200, write);
    for (const shard of store.shards) {
      store.sweepAll(shard, path.clock.nowMs + 10);
      store.compactor.compactFully(shard);
    }
    const { schemas, schemaBytes, sharedNameBytes } = store.totals();
    assert.deepEqual([schemas, schemaBytes, sharedNameBytes], [0, 0, 0], ending);
    checkInvariants(store);
  }
});

Deno.test("a table stays dense through changes of its schema, renames and copies", async () => {
  const { client, store, expectDense } = startTable();
  await writeRows(client, ROWS);
  const payload = Buffer.from(await client.command("DUMP", rowKey(99)) as Uint8Array).toString(
    "latin1",
  );
  const changes: Record<string, RowWriter> = {
    restore: (n) => [["RESTORE", rowKey(n), "0", payload, "REPLACE"]],
    add: (n) => [["HSET", rowKey(n), "new", "1"]],
    delete: (n) => [["HDEL", rowKey(n), featureName(0, 3)]],
    "add again": (n) => [["HSET", rowKey(n), featureName(0, 3), "1"]],
    "delete different ones": (n) => thinnedRow(n).slice(1),
    "add to those": (n) => [["HSET", rowKey(n), "newer", "1"]],
    copy: (
      n,
    ) => [["COPY", rowKey(n), `copy:${n}`], ["RENAME", `copy:${n}`, `${n}`], ["MOVE", `${n}`, "2"]],
  };
  for (const [change, write] of Object.entries(changes)) {
    await writeRows(client, ROWS, write);
    expectDense(change);
  }
  assert.ok(store.totals().schemas <= 2);
});

Deno.test("a full cache evicts only for what a change of schema adds", async () => {
  const { client, store, ask } = startTable(SMALL);
  await writeRows(client, 20_000);
  const keys = await ask("KEYS", "*") as string[];
  assert.ok(keys.length > 14_000 && keys.length < 20_000, `${keys.length} rows`);
  const { evicted } = store.totals();
  await writeRows(client, keys.length, (n) => [["HDEL", keys[n], featureName(0, 3)]]);
  assert.equal(store.totals().evicted, evicted);
  await writeRows(
    client,
    keys.length,
    (n) => [["HSETEX", keys[n], "XX", "FIELDS", "1", "new", "v".repeat(25)]],
  );
  assert.ok(checkInvariants(store).entries > keys.length * 0.8);
});

Deno.test("a pass over a full cache evicts nothing", async () => {
  const { path, client, store } = startTable([...SMALL, "--maxmemory", "16mb"]);
  const evictAhead = (): void => {
    for (const shard of store.shards) path.engine.makeRoomAhead(shard);
  };
  store.sharesNames = false;
  await writeRows(client, 20_000);
  for (let round = 0; round < 20; round++) evictAhead();
  const { evicted } = store.totals();
  assert.ok(evicted > 0);
  const schedule = new PackingSchedule(store);
  store.sharesNames = true;
  schedule.begin();
  while (schedule.shard !== null) {
    schedule.step();
    evictAhead();
  }
  assert.equal(store.totals().packedRows, checkInvariants(store).entries);
  assert.equal(store.totals().evicted, evicted);
});

Deno.test("without free memory, deletions succeed, and growth changes all or nothing", async () => {
  const { client, store, ask, rowBytes } = startTable(NO_EVICTION);
  assert.ok(await writeRows(client, 20_000) > 0);
  for (const bytes of [250, 5000]) {
    const pairs = [featureName(0, 0), "x", featureName(0, 9), "v".repeat(bytes)];
    assert.match(String(await ask("HSET", rowKey(99), ...pairs)), /OOM/);
    assert.match(String(await ask("HSET", rowKey(99), ...pairs.slice(2))), /OOM/);
    assert.deepEqual(await ask("HGETALL", rowKey(99)), featurePairs(99));
  }
  const before = rowBytes();
  assert.equal(await writeRows(client, 10_000, (n) => thinnedRow(n).slice(1)), 0);
  assert.ok(rowBytes() <= before);
  checkInvariants(store);
});

Deno.test("a cache that may evict gives TTLs to the fields of all its rows", async () => {
  const { client, store } = startTable(SMALL);
  await writeRows(client, 20_000);
  const expire: RowWriter = (
    n,
  ) => [["HEXPIRE", rowKey(19_999 - n), "99", "FIELDS", "1", featureName(0, 1)]];
  assert.equal(await writeRows(client, 20_000, expire), 0);
  assert.ok(store.account.usedBytes < store.account.limitBytes * 1.1);
});

Deno.test("the widest rows can still be unpacked, and keep their order", async () => {
  for (const [count, nameBytes, valueBytes] of [[512, 4, 5], [30, 255, 60], [37, 4, 254]]) {
    const { client, store, ask } = startTable();
    const pairs = Array.from(
      { length: count },
      (_, i) => [`${i}`.padEnd(nameBytes), "v".repeat(valueBytes)],
    ).flat();
    await writeRows(client, 20, (n) => [["HSET", rowKey(n), ...pairs]]);
    assert.ok(store.totals().packedRows > 0);
    const longer = pairs.map((word, i) =>
      i % 2 === 0 ? word : "w".repeat(count === 512 ? 40 : 254)
    );
    await ask("HSET", rowKey(19), ...longer);
    assert.deepEqual(await ask("HGETALL", rowKey(19)), longer);
    await writeRows(client, 19, (n) => [["HSET", rowKey(n), "more", "v".repeat(254)]]);
    assert.equal(await ask("HLEN", rowKey(18)), count + 1);
    checkInvariants(store);
  }
});

Deno.test("a row that is built field by field may pass a limit at any of them", async () => {
  const { client, store, ask } = startTable();
  const names = Array.from({ length: 60 }, (_, i) => featureName(0, i));
  await writeRows(client, 600, (n) => names.map((name) => ["HSET", rowKey(n), name, ""]));
  for (const lastBytes of [0, 254, 255, 4096, 4097]) {
    for (const otherBytes of lastBytes <= 255 ? [1, 254] : [1]) {
      const pairs = names.map((name, i) => [name, "v".repeat(i < 59 ? otherBytes : lastBytes)]);
      await client.pipeline(pairs.map((pair) => ["HSET", "built", ...pair]));
      assert.deepEqual(await ask("HGETALL", "built"), pairs.flat());
      checkInvariants(store);
      const before = store.totals().packedRows;
      await ask("DEL", "built");
      const wasPacked = store.totals().packedRows < before;
      assert.equal(wasPacked, otherBytes === 1 && lastBytes <= 4096);
    }
  }
});

Deno.test("a pass packs what writes have left, even if no two rows have the same names", async () => {
  const ways: Record<string, [RowWriter, number]> = {
    "five rows of each schema": [(n) => wholeRow(n, n % 200), 450],
    "deleted fields": [(n) => thinnedRow(n, n % 5), PACKED_BYTES_MAX],
    "six rows lack each field": [
      (n) => [...wholeRow(n, n % 5), ["HDEL", rowKey(n), featureName(n % 5, n % 31)]],
      PACKED_BYTES_MAX,
    ],
    "opposite orders": [(n) => {
      const [[, key, ...pairs], deletion] = thinnedRow(n);
      return [
        ["HSET", key, ...n % 2 === 0 ? pairs : ["1", ...pairs.slice(0, -1)].reverse()],
        deletion,
      ];
    }, PACKED_BYTES_MAX],
  };
  for (const [way, [write, bytesMax]] of Object.entries(ways)) {
    const { client, store, expectDense } = startTable();
    const reads = Array.from({ length: ROWS }, (_, n) => ["HGETALL", rowKey(n)]);
    store.sharesNames = false;
    await writeRows(client, ROWS, write);
    const before = await client.pipeline(reads);
    const schedule = new PackingSchedule(store);
    assert.ok(!schedule.packIfDue(1));
    store.sharesNames = true;
    assert.ok(!schedule.packIfDue(store.account.usedBytes, true));
    assert.ok(schedule.packIfDue(1000));
    assert.ok(!schedule.packIfDue(1000, true), "nothing is new");
    expectDense(way, bytesMax);
    assert.deepEqual(await client.pipeline(reads), before);
  }
});
