// suite: long
// Rows that use another list's schema: their memory, their order, and when they get their own.
import assert from "node:assert/strict";
import { PackingSchedule, type Store } from "../../../../src/store/store.ts";
import { plain } from "../../../support/clients/reply_parser.ts";
import {
  featureNames,
  rowKey,
  type RowWriter,
  writeRows,
} from "../../../support/data/feature_rows.ts";
import { HISTORIES, randomRows, setFields, shuffled } from "../../../support/data/row_histories.ts";
import { type RowTable, startTable } from "../../../support/engine/row_table.ts";
import { SEED } from "../../../support/seed.ts";
import { rowCensus } from "../../../support/store/row_invariants.ts";
import { randomFrom } from "../../../support/store/store_access.ts";
import { checkInvariants } from "../../../support/store/store_invariants.ts";

const ROWS = 4000;
const NAMES = featureNames();
/** A uniform row takes about 210 bytes, and one with its names about 950. */
const HOSTED_BYTES_MAX = 300;

async function readRows({ client }: RowTable, count: number): Promise<string[][]> {
  const reads = Array.from({ length: count }, (_, n) => ["HGETALL", rowKey(n)]);
  return (await client.pipeline(reads)).map(plain) as string[][];
}

function runPass(store: Store): void {
  const schedule = new PackingSchedule(store);
  schedule.begin();
  while (schedule.shard !== null) schedule.step();
}

function orderCount(store: Store): number {
  checkInvariants(store);
  return rowCensus.orderCount;
}

Deno.test("rows are dense whatever their history, and keep their order", async () => {
  const singly = randomRows((n, below) =>
    shuffled(NAMES, below).map((name) => setFields(n, [name]))
  );
  for (const [history, write] of Object.entries({ ...HISTORIES, singly })) {
    const [on, off] = [startTable(), startTable()];
    const count = history === "singly" ? 2 * ROWS : ROWS;
    off.store.sharesNames = false;
    await writeRows(on.client, count, write);
    await writeRows(off.client, ROWS / 4, write);
    on.expectDense(history, HOSTED_BYTES_MAX);
    assert.deepEqual(await readRows(on, ROWS / 4), await readRows(off, ROWS / 4), history);
  }
});

Deno.test("without trailers no row stores an order, and a pass packs all once they may", async () => {
  for (
    const history of [
      "random order",
      "optional fields in random order",
      "nulls that are set again",
    ] as const
  ) {
    const table = startTable();
    const { store } = table;
    store.sharesNames = false;
    await writeRows(table.client, ROWS / 2, HISTORIES[history]);
    const before = await readRows(table, ROWS / 2);
    store.sharesNames = true;
    runPass(store);
    assert.equal(store.totals().packedRows, ROWS / 2, history);
    assert.deepEqual(await readRows(table, ROWS / 2), before);
  }
});

Deno.test("an order that many rows share gets its own schema", async () => {
  const ways: Record<string, RowWriter> = {
    reversed: (n) => [setFields(n, NAMES.toReversed())],
    "set again": (
      n,
    ) => [setFields(n, NAMES), ["HDEL", rowKey(n), NAMES[3]], setFields(n, [NAMES[3]])],
    "in two parts": (n) => [setFields(n, NAMES.slice(10)), setFields(n, NAMES.slice(0, 10))],
  };
  for (const [way, write] of Object.entries(ways)) {
    const { client, store } = startTable();
    await writeRows(client, 100);
    await writeRows(client, 110, write, 100);
    assert.deepEqual([orderCount(store), store.totals().schemas], [10, 1], way);
    await writeRows(client, 700, write, 110);
    const count = orderCount(store);
    await writeRows(client, 1000, write, 700);
    assert.equal(orderCount(store), count, way);
  }
});

Deno.test("a pass gives rows their own schema if absent names cost them a larger slot", async () => {
  const { client, store, rowBytes } = startTable();
  // 29 fields fill a slot, so that one absent name needs the next size.
  const write = (n: number, names: string[]): string[][] => [
    ["HSET", rowKey(n), ...names.flatMap((name, i) => [name, "v".repeat(i === 0 ? 179 : 103)])],
  ];
  await writeRows(client, 20, (n) => write(n, NAMES));
  await writeRows(client, 2020, (n) => write(n, NAMES.toSpliced(n % 10, 1)), 20);
  const before = rowBytes();
  assert.equal(store.totals().schemas, 1);
  assert.ok(new PackingSchedule(store).packIfDue(store.account.usedBytes - 1, true));
  assert.ok(rowBytes() < before * 0.95, `${rowBytes()} of ${before} bytes`);
});

Deno.test("rows with optional fields stay packed when their table gains fields", async () => {
  const { client, store } = startTable();
  await writeRows(client, ROWS, HISTORIES["optional fields"]);
  const { packedRows } = store.totals();
  for (let i = 0; i < 4; i++) await writeRows(client, ROWS, (n) => [setFields(n, [`new_${i}`])]);
  assert.ok(store.totals().packedRows > packedRows - ROWS / 40);
  checkInvariants(store);
});

Deno.test("a table that keeps replacing its fields forgets the old names", async () => {
  const { client, store, expectDense } = startTable();
  const name = (i: number): string => `${i}`.padEnd(200, "_");
  await writeRows(client, 300, (n) => [setFields(n, NAMES.map((_, i) => name(i)))]);
  for (let i = 0; i < 60; i++) {
    await writeRows(
      client,
      300,
      (n) => [["HDEL", rowKey(n), name(i)], setFields(n, [name(30 + i)])],
    );
  }
  runPass(store);
  expectDense("long names", 400);
});

Deno.test("tables in random order that share most names get a schema each", async () => {
  const { client, expectDense } = startTable();
  const write = randomRows((n, below) => {
    const own = featureNames(1 + Math.floor(n / 1000)).slice(20);
    return [setFields(n, shuffled([...NAMES.slice(0, 20), ...own], below))];
  });
  await writeRows(client, 12_000, write);
  expectDense("twelve tables", HOSTED_BYTES_MAX);
});

Deno.test("rows keep their fields if the union of their names exceeds a schema", async () => {
  const names = Array.from({ length: 44 }, (_, i) => `${i}`.padEnd(200, "_"));
  const write = randomRows((n, below) => [setFields(n, shuffled(names, below).slice(0, 36))]);
  const table = startTable();
  await writeRows(table.client, 600, write);
  assert.ok(table.store.totals().schemas > 0);
  assert.deepEqual(
    await readRows(table, 600),
    Array.from({ length: 600 }, (_, n) => write(n)[0].slice(2)),
  );
  checkInvariants(table.store);
});

Deno.test("names that are data create no schema, in any order and beside a table", async () => {
  const ways: Record<string, RowWriter> = {
    "one unique name": randomRows((
      n,
      below,
    ) => [setFields(n, shuffled([...NAMES, `item_${n}`], below))]),
    "ten of 300 items": randomRows((
      n,
      below,
    ) => [setFields(n, NAMES.slice(20).map(() => `item_${below(300)}`))]),
  };
  for (const [way, write] of Object.entries(ways)) {
    for (const tableRows of [0, 100]) {
      const { client, store } = startTable();
      await writeRows(client, tableRows);
      const { schemas, packedRows } = store.totals();
      await writeRows(client, ROWS, write, tableRows);
      assert.deepEqual(
        [store.totals().schemas, store.totals().packedRows],
        [schemas, packedRows],
        way,
      );
    }
  }
});

Deno.test("a wide row keeps its order while it narrows, widens and unpacks", async () => {
  const names = Array.from({ length: 400 }, (_, i) => `f${i}`);
  const [on, off] = [startTable(), startTable()];
  off.store.sharesNames = false;
  const steps: RowWriter[] = [
    (n) => [setFields(n, names)],
    randomRows((
      n,
      below,
    ) => [
      ["DEL", rowKey(n + 1)],
      setFields(n + 1, [...names.slice(100), ...shuffled(names.slice(0, 100), below)]),
    ]),
    (n) => [["HDEL", rowKey(n), ...names.slice(255)]],
    (n) => [["HDEL", rowKey(n), "f254", "f150"]],
    (n) => [setFields(n, ["f399", "f150", "f399", "f254"])],
    (n) => [["HSET", rowKey(n), "f1", "v".repeat(4097)]],
  ];
  const counts: number[] = [];
  for (const step of steps) {
    for (const { client } of [on, off]) {
      await writeRows(client, counts.length === 0 ? 100 : 20, step);
    }
    assert.deepEqual(await readRows(on, 21), await readRows(off, 21));
    counts.push(orderCount(on.store));
  }
  assert.deepEqual(counts, [0, 20, 20, 20, 21, 1]);
});

Deno.test("single fields are deleted and set again in any order, beside runs and TTLs", async () => {
  const { below } = randomFrom(SEED);
  const rowCount = 100;
  for (const width of [6, 40, 254, 255]) {
    const names = Array.from({ length: width }, (_, i) => `name ${i}`);
    const [on, off] = [startTable(), startTable()];
    const run = async (commands: string[][]): Promise<void> =>
      assert.deepEqual(await on.client.pipeline(commands), await off.client.pipeline(commands));
    const rows = Array.from({ length: rowCount }, (_, n) => n);
    off.store.sharesNames = false;
    await run(rows.map((n) => ["HSET", rowKey(n), ...names.flatMap((name) => [name, "1"])]));
    for (let step = 0; step < 300; step++) {
      await run(rows.map((n) => {
        const name = names[below(Math.min(width, 4 + n))];
        const kind = below(9);
        if (kind === 0) return ["HEXPIRE", rowKey(n), `${100 + below(5)}`, "FIELDS", "1", name];
        return kind < 4 ? ["HDEL", rowKey(n), name] : ["HSET", rowKey(n), name, `${step}`];
      }));
      if (step % 20 !== 19) continue;
      assert.ok(orderCount(on.store) > 0);
      await run(rows.map((n) => ["HGETALL", rowKey(n)]));
      await run(rows.map((n) => ["HTTL", rowKey(n), "FIELDS", `${width}`, ...names]));
    }
  }
});
