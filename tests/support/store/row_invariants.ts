// The invariants of packed rows and of the schema table. It decodes the words itself.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import * as L from "../../../src/store/layout.ts";
import type { Shard, Store } from "../../../src/store/store.ts";

/** The rows of each schema that `checkRow()` has seen, by shard, and each shard's saved bytes. */
const rowCounts = new Map<number, number[]>();
const savedBytes: number[] = [];

/** The rows that stored an order in the last check. */
export const rowCensus = { orderCount: 0 };

export function isPackedRow({ i32 }: Shard, ref: number, valueStart: number): boolean {
  const isSmallHash = (i32[ref * 2] & (L.TYPE_MASK | L.FLAG_PARTS)) === L.TYPE_HASH;
  return isSmallHash && (i32[valueStart / 4 + 1] & 1 << 23) !== 0;
}

export function beginRowChecks(): void {
  rowCounts.clear();
  rowCensus.orderCount = 0;
  savedBytes.length = 0;
}

/** Checks the expiry times that end at byte `end`. Returns their size, and each field's time. */
function checkTimes({ view, u8 }: Shard, end: number, lengths: number[]): [number, number[]] {
  const counts = view.getUint32(end - 4, true);
  const timeCount = counts & 255;
  const span = counts >> 18;
  const bits = [1, 2, 4, 8].find((each) => timeCount < 2 ** each)!;
  const timesStart = end - 4 - 6 * timeCount;
  const start = timesStart - Math.ceil(span * bits / 8);
  const codes = Array.from(
    { length: span },
    (_, i) => u8[start + (i * bits >> 3)] >> i * bits % 8 & 2 ** bits - 1,
  );
  assert.ok(span > 0 && span <= lengths.length && codes.at(-1) !== 0, "the span of its codes");
  assert.ok(
    codes.every((code, i) => code === 0 || code <= timeCount && lengths[i] !== 255),
    "its codes",
  );
  const times = codes.filter((code) => code !== 0).map((code) =>
    Buffer.from(u8.buffer).readUIntLE(u8.byteOffset + timesStart + 6 * (code - 1), 6)
  );
  assert.equal(times.length, counts >> 8 & 0x3ff, "its fields with a TTL");
  assert.equal(new Set(times).size, timeCount, "its times are distinct and in use");
  return [end - start, times];
}

/** Checks the order that ends at byte `end`, and returns its size. */
function checkOrder({ view }: Shard, end: number, lengths: number[]): number {
  const step = lengths.length > 254 ? 2 : 1;
  const read = (at: number): number => step === 1 ? view.getUint8(at) : view.getUint16(at, true);
  const start = end - step * (read(end - step) + 1);
  const present = [...lengths.keys()].filter((index) => lengths[index] !== 255);
  const order: number[] = [];
  for (let at = start; at < end - step; at += step) {
    if (read(at) < 256 ** step - 1) order.push(read(at));
    else {
      at += step;
      const next = present.indexOf(order.at(-1)!) + 1;
      order.push(...present.slice(next, next + read(at)));
    }
  }
  assert.deepEqual(order.toSorted((a, b) => a - b), present, "its order has each field once");
  assert.notDeepEqual(order, present, "its order is needed");
  rowCensus.orderCount++;
  return end - start;
}

/** Returns the number of fields, and their earliest expiry time or 0. */
export function checkRow(
  shard: Shard,
  ref: number,
  start: number,
): { fields: number; earliestMs: number } {
  const { view, u8, schemas, number } = shard;
  const width = view.getUint16(start + 2, true);
  const schema = (view.getUint16(start + 4, true) | u8[start + 7] << 16) * 32;
  const nameCount = schemas.i32[schema];
  const lengths = [...u8.subarray(start + 8, start + 8 + width)];
  const present = lengths.filter((length) => length !== 255);
  assert.equal(view.getUint16(start, true), present.length, "fields of a row");
  const end = start + shard.i32[ref * 2 + 1];
  const [timeBytes, times] = (u8[start + 6] & 16) === 0 ? [0, []] : checkTimes(shard, end, lengths);
  const isTyped = (u8[start + 6] & 32) !== 0;
  const valuesEnd = present.reduce((at, cell) => {
    if (!isTyped || cell < 252) return at + cell;
    if (cell > 252) return at + (cell === 254 ? 4 : 8);
    const length = view.getUint16(at, true);
    assert.ok(length >= 252 && length <= 4096, "the length of a long text");
    return at + 2 + length;
  }, start + 8 + width);
  const orderBytes = (u8[start + 6] & 8) === 0 ? 0 : checkOrder(shard, end - timeBytes, lengths);
  assert.equal(end, valuesEnd + orderBytes + timeBytes, "its size");
  savedBytes[number] = (savedBytes[number] ?? 0) + 12 * times.length;
  assert.ok(width > 0 && width <= nameCount && lengths.at(-1) !== 255, "its width");
  for (const slot of schemas.i32.subarray(schema + 6, schema + 6 + width)) {
    savedBytes[number] += 4 + Math.ceil((slot >> 14 & 255) / 4) * 4;
  }
  const counts = rowCounts.get(schema) ?? Array(schemas.shardCount).fill(0);
  counts[number]++;
  rowCounts.set(schema, counts);
  return { fields: present.length, earliestMs: times.length === 0 ? 0 : Math.min(...times) };
}

/** Call it after all rows. Returns the account units of the schemas. */
export function checkSchemas({ shards }: Store): number {
  const { i32, u8, count } = shards[0].schemas;
  assert.equal(count, rowCounts.size, "schemas that have rows");
  let words = 0;
  let end = 0;
  for (const [schema, counts] of [...rowCounts].sort((a, b) => a[0] - b[0])) {
    assert.ok(schema >= end, "schemas overlap");
    end = schema + (32 << i32[schema + 3]);
    words += end - schema;
    assert.deepEqual([...i32.subarray(end - shards.length, end)], counts, "rows of a schema");
    assert.equal(i32[schema + 4], counts.filter((rows) => rows > 0).length, "its shards");
    const nameCount = i32[schema] & 0xffff;
    const names = Array.from(i32.subarray(schema + 6, schema + 6 + nameCount), (slot) => {
      const start = (schema + 6 + 2 * nameCount + (slot & 0x3fff)) * 4;
      return Buffer.from(u8.subarray(start, start + (slot >> 14 & 255))).toString("latin1");
    });
    assert.equal(new Set(names).size, names.length, "its distinct names");
  }
  for (const { number, words, counts } of shards) {
    const rows = rowCounts.values().reduce((sum, each) => sum + each[number], 0);
    assert.equal(words[L.PACKED_ROWS], rows, "packed rows of a shard");
    assert.equal(counts[L.SHARED_NAME_BYTES], savedBytes[number] ?? 0, "its saved bytes");
  }
  return Math.ceil(words * 4 / L.ACCOUNT_UNIT_BYTES);
}
