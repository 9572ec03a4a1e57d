// Long values: chains of parts that keep their bytes, can be moved, and leak no memory.
import assert from "node:assert/strict";
import { fillPieces, joinPieces } from "../../../../src/bytes/piecewise_bytes.ts";
import * as L from "../../../../src/store/layout.ts";
import {
  allocateLong,
  dropLong,
  longBytes,
  LongValue,
  PART_VALUE_BYTES,
  relinkNeighbours,
} from "../../../../src/store/memory/long_value.ts";
import { nextPart } from "../../../../src/store/memory/part.ts";
import { allocateSlot, freeSlot, slotUnits } from "../../../../src/store/memory/arena.ts";
import { openStore, randomFrom } from "../../../support/store/store_access.ts";

const LENGTHS = [
  1,
  PART_VALUE_BYTES - 1,
  PART_VALUE_BYTES,
  PART_VALUE_BYTES + 1,
  17_000,
  65_536,
  131_073,
  L.LONG_VALUE_BYTES_MAX,
];

Deno.test("a long value of any length returns the bytes that were stored", () => {
  const { store } = openStore({ shardCount: 1 }), [shard] = store.shards;
  store.lockWrite(shard);
  const values = LENGTHS.map((length, i) => {
    const bytes = randomFrom(i).bytes(length), part = allocateLong(shard, i, 0, length);
    assert.notEqual(part, 0);
    fillPieces(new LongValue(shard, part, length), 0, bytes);
    return { bytes, part };
  });
  for (const { bytes, part } of values) {
    const value = new LongValue(shard, part, bytes.length);
    assert.deepEqual(joinPieces(value, 0, bytes.length), bytes);
    const from = bytes.length >>> 1;
    assert.deepEqual(joinPieces(value, from, bytes.length - from), bytes.slice(from));
    let units = 0;
    for (let each = part; each !== 0; each = nextPart(shard, each)) units += slotUnits(shard, each);
    assert.equal(longBytes(bytes.length), units * 8);
    assert.ok(bytes.length < 1000 || units * 8 <= bytes.length * 1.25, `${bytes.length}: ${units}`);
    dropLong(shard, part);
  }
  assert.equal(store.totals().pageBytes, 0);
});

Deno.test("relinkNeighbours() keeps a chain intact when its parts move", () => {
  const { store } = openStore({ shardCount: 1 }), [shard] = store.shards;
  store.lockWrite(shard);
  const bytes = randomFrom(1).bytes(40_000);
  let first = allocateLong(shard, 1, 0, bytes.length);
  fillPieces(new LongValue(shard, first, bytes.length), 0, bytes);
  for (let number = 0, part = first; part !== 0; number++) {
    const units = slotUnits(shard, part), to = allocateSlot(shard, units);
    shard.i32.copyWithin(to * 2, part * 2, (part + units) * 2);
    assert.equal(relinkNeighbours(shard, to), number === 0);
    if (number === 0) first = to;
    freeSlot(shard, part);
    part = nextPart(shard, to);
  }
  assert.deepEqual(joinPieces(new LongValue(shard, first, bytes.length), 0, bytes.length), bytes);
});

Deno.test("a long value that runs out of memory leaks nothing", () => {
  const { store } = openStore({ shardCount: 1, maxmemoryBytes: 300_000 }), [shard] = store.shards;
  store.lockWrite(shard);
  assert.equal(allocateLong(shard, 1, 0, L.LONG_VALUE_BYTES_MAX), 0);
  assert.equal(store.totals().pageBytes, 0);
});
