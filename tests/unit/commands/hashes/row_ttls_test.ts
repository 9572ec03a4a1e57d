// The TTLs of fields in packed rows: their memory, their limits, and full caches.
import assert from "node:assert/strict";
import { PackingSchedule } from "../../../../src/store/store.ts";
import {
  expireFields,
  FEATURE_COUNT,
  featureNames,
  featurePairs,
  rowKey,
  type RowWriter,
  wholeRow,
  writeRows,
} from "../../../support/data/feature_rows.ts";
import { NO_EVICTION, PACKED_BYTES_MAX, startTable } from "../../../support/engine/row_table.ts";
import { checkInvariants } from "../../../support/store/store_invariants.ts";

const ROWS = 600;
const NAMES = featureNames();
const SOME = NAMES.slice(3, 13);

function ttlsOf(n: number, names: readonly string[]): string[] {
  return ["HTTL", rowKey(n), "FIELDS", `${names.length}`, ...names];
}

Deno.test("rows stay packed however their fields get, renew and lose TTLs", async () => {
  const { path, client, store, ask, expectDense } = startTable();
  const list = ["FIELDS", `${SOME.length}`];
  const pairs = [...list, ...SOME.flatMap((name) => [name, "12345"])];
  const changes: [RowWriter, number][] = [
    [(n) => [expireFields(n, SOME, 50)], 50],
    [(n) => [["HINCRBY", rowKey(n), SOME[0], "1"]], 50],
    [(n) => [["HSETEX", rowKey(n), "KEEPTTL", ...pairs]], 50],
    [(n) => [["HPERSIST", rowKey(n), ...list, ...SOME]], -1],
    [(n) => [["HGETEX", rowKey(n), "EX", "60", ...list, ...SOME]], 60],
    [(n) => [["HSET", rowKey(n), ...pairs.slice(2)]], -1],
    [(n) => [["HSETEX", rowKey(n), "EX", "70", ...pairs]], 70],
    [(n) => [["COPY", rowKey(n), `${n}`], ["RENAME", `${n}`, rowKey(n)]], 70],
  ];
  await writeRows(client, ROWS);
  const { packedRows } = store.totals();
  for (const [write, seconds] of changes) {
    await writeRows(client, ROWS, write);
    assert.ok(store.totals().packedRows >= packedRows, write(0)[0][0]);
    assert.deepEqual(await ask(...ttlsOf(99, NAMES.slice(2, 5))), [-1, seconds, seconds]);
  }
  path.clock.advance(69_999);
  assert.equal(await ask("HLEN", rowKey(99)), FEATURE_COUNT);
  path.clock.advance(1);
  assert.equal(await ask("HGET", rowKey(99), SOME[0]), null);
  assert.deepEqual(await ask("HMGET", rowKey(99), NAMES[2], SOME[0]), [featurePairs(99)[5], null]);
  for (const shard of store.shards) store.sweepAll(shard, path.clock.nowMs);
  assert.equal(checkInvariants(store).fields, ROWS * (FEATURE_COUNT - SOME.length));
  assert.ok(store.totals().packedRows >= packedRows);
  expectDense("after expiry");
});

Deno.test("new rows are packed with their TTLs, which count as saved memory", async () => {
  const withSetEx: RowWriter = (
    n,
  ) => [["HSETEX", rowKey(n), "EX", "99", "FIELDS", "30", ...featurePairs(n)]];
  const ways: [string[], RowWriter][] = [
    [[], withSetEx],
    [["--cache-rule", "row:* field-ttl=99s"], wholeRow],
  ];
  for (const [flags, write] of ways) {
    const [on, off] = [startTable(flags), startTable(flags)];
    off.store.sharesNames = false;
    for (const { client } of [on, off]) await writeRows(client, ROWS, write);
    on.expectDense(flags.join(), PACKED_BYTES_MAX + 16);
    assert.deepEqual(await on.ask(...ttlsOf(99, NAMES)), NAMES.map(() => 99));
    const savedBytes = on.store.totals().sharedNameBytes / ROWS;
    assert.ok(on.rowBytes() + 1.25 * savedBytes >= off.rowBytes(), "the advice for going back");
  }
});

Deno.test("a pass packs the hashes with TTLs that were stored unpacked", async () => {
  const { client, store, ask } = startTable();
  store.sharesNames = false;
  await writeRows(client, ROWS, (n) => [
    ...n % 3 === 0 ? [] : wholeRow(n),
    n % 3 === 1
      ? expireFields(n, NAMES)
      : ["HSETEX", rowKey(n), "EX", "99", "FIELDS", "30", ...featurePairs(n)],
  ]);
  const schedule = new PackingSchedule(store);
  assert.equal(store.totals().packedRows, 0);
  store.sharesNames = true;
  schedule.begin();
  while (schedule.shard !== null) schedule.step();
  assert.equal(store.totals().packedRows, ROWS);
  assert.deepEqual(await ask(...ttlsOf(100, SOME)), SOME.map(() => 99));
  checkInvariants(store);
});

Deno.test("a row holds 255 distinct times, and is unpacked for one more", async () => {
  const names = Array.from({ length: 256 }, (_, i) => `f${i}`);
  const lastWrites = [
    expireFields(50, ["f255"], 355),
    ["HSETEX", rowKey(50), "EX", "355", "FIELDS", "1", "f255", "2"],
  ];
  for (const lastWrite of lastWrites) {
    const { client, store, ask } = startTable();
    await writeRows(
      client,
      60,
      (n) => [["HSET", rowKey(n), ...names.flatMap((name) => [name, "1"])]],
    );
    const { packedRows } = store.totals();
    await client.pipeline(names.slice(0, -1).map((name, i) => expireFields(50, [name], 100 + i)));
    assert.equal(store.totals().packedRows, packedRows);
    checkInvariants(store);
    await ask(...lastWrite);
    assert.equal(store.totals().packedRows, packedRows - 1);
    assert.deepEqual(await ask(...ttlsOf(50, names)), names.map((_, i) => 100 + i));
    checkInvariants(store);
  }
});

Deno.test("in a full cache, HEXPIRE sets all or none, and renewing needs no memory", async () => {
  const { client, store, ask } = startTable(NO_EVICTION);
  await writeRows(client, 1000, (n) => [...wholeRow(n), expireFields(n, NAMES, 10)]);
  assert.ok(await writeRows(client, 20_000, wholeRow, 1000) > 0);
  // Fifteen times need a larger slot.
  const giveTimes: RowWriter = (n) =>
    NAMES.slice(15).map((name, i) => expireFields(n, [NAMES[i], name], 100 + i));
  assert.ok(await writeRows(client, 8000, giveTimes, 1000) > 0);
  assert.ok(store.account.usedBytes < store.account.limitBytes * 1.1);
  const ttls = await ask(...ttlsOf(7999, NAMES)) as number[];
  assert.deepEqual(ttls.slice(0, 15), ttls.slice(15));
  assert.equal(ttls[14], -1);
  assert.equal(await writeRows(client, 1000, (n) => [expireFields(n, NAMES, 20)]), 0);
  assert.deepEqual(await ask(...ttlsOf(999, SOME)), SOME.map(() => 20));
  checkInvariants(store);
});
