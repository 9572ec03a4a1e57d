// The erasure log, and the set that follows it.
import assert from "node:assert/strict";
import { FlatBytes, joinBytes } from "../../../src/bytes/piecewise_bytes.ts";
import { ErasedKeys, NOT_ERASED } from "../../../src/table_format/erased_keys.ts";
import { blockBytes, newLogStamp, trimmedLog } from "../../../src/table_format/erasure_log.ts";
import type { Version } from "../../../src/table_format/manifest.ts";
import type { Schema } from "../../../src/table_format/schema.ts";
import { TableError } from "../../../src/table_format/table_error.ts";
import fc from "../../support/seeded_fast_check.ts";

const VERSION: Version = {
  number: 3,
  id: "0123456789abcdef",
  state: "served",
  loadedAtMs: 1_800_000_000_000,
  rowCount: 2 ** 33,
  pageCount: 1,
  bytes: 1,
};
const SCHEMA: Schema = {
  keys: [],
  columns: ["a", "b"].map((name) => ({ name, type: { name: "int64" }, nullCount: 100 })),
};

/** Each key has `id % 3 + 1` words, and the rows of even IDs are null in the second column. */
function keyOf(id: number): Int32Array {
  return new Int32Array(id % 3 + 1).fill(id);
}

function block(version: Version, erasedBefore: number, ...ids: number[]): Uint8Array {
  const rows = ids.map((id) => ({ key: keyOf(id), nullColumns: id % 2 === 0 ? [1] : [] }));
  return blockBytes(version, version.rowCount - erasedBefore, rows);
}

function logOf(...parts: Uint8Array[]): FlatBytes {
  return new FlatBytes(joinBytes(parts));
}

function indexesOf(erased: ErasedKeys, ...ids: number[]): number[] {
  return ids.map(keyOf).map((key) => erased.indexOf(key, 0, key.length));
}

Deno.test("follow() reads only the new blocks of its own version", () => {
  const many = Array.from({ length: 5000 }, (_, i) => 10 + i);
  const reloaded = { ...VERSION, loadedAtMs: VERSION.loadedAtMs + 1 };
  const start = [newLogStamp(), block(VERSION, 0, 1, 2), block({ ...VERSION, number: 4 }, 2, 3)];
  const erased = new ErasedKeys().follow(logOf(...start), VERSION);
  assert.deepEqual(erased.reduce(SCHEMA).columns.map((it) => it.nullCount), [100, 99]);
  const log = logOf(...start, block(reloaded, 2, 4), block(VERSION, 2, ...many));
  log.bytes.fill(0xff, start[0].length, joinBytes(start).length);
  erased.follow(log, { ...VERSION, erasedCount: 5002 });
  assert.deepEqual(indexesOf(erased, 1, 2, 3, 4, 5010), [0, 1, NOT_ERASED, NOT_ERASED, NOT_ERASED]);
  assert.deepEqual(indexesOf(erased, ...many), many.map((_, i) => 2 + i));
});

Deno.test("trimmedLog() keeps the erasures that a rewrite has not seen", () => {
  const dropped = { ...VERSION, number: 2 };
  const log = logOf(
    newLogStamp(),
    block(VERSION, 0, 1),
    block(dropped, 0, 1),
    block(VERSION, 1, 2),
  );
  const before = { ...VERSION, erasedCount: 1 };
  const after = { ...VERSION, rowCount: VERSION.rowCount - 1, erasedCount: 1 };
  assert.equal(trimmedLog(log, [before, dropped]), null);
  const trimmed = logOf(trimmedLog(log, [after])!);
  assert.deepEqual(trimmed.bytes.subarray(8), block(VERSION, 1, 2));
  for (const each of [log, trimmed]) {
    assert.deepEqual(indexesOf(new ErasedKeys().follow(each, after), 1, 2), [NOT_ERASED, 0]);
  }
  // A read that still has the old file must not take the later erasure for the earlier one.
  const stale = new ErasedKeys().follow(log, before);
  for (const each of [trimmed, null]) {
    assert.throws(() => stale.follow(each, before), /are missing/);
  }
});

Deno.test("a damaged log throws only a TableError", () => {
  const { bytes } = logOf(newLogStamp(), block(VERSION, 0, 1, 2, 3), block(VERSION, 3, 4));
  const word = fc.nat(bytes.length / 4 - 1);
  const value = fc.oneof(fc.integer(), fc.integer({ min: -2, max: 20 }));
  fc.assert(
    fc.property(word, value, fc.nat(bytes.length), (at, wrong, cut) => {
      const copy = bytes.slice();
      new Int32Array(copy.buffer)[at] = wrong;
      for (const log of [logOf(copy), logOf(copy.subarray(0, cut))]) {
        try {
          assert.ok(new ErasedKeys().follow(log, { ...VERSION, erasedCount: 4 }).count >= 4);
          trimmedLog(log, []);
        } catch (error) {
          TableError.from(error);
        }
      }
    }),
    { numRuns: 2000 },
  );
});
