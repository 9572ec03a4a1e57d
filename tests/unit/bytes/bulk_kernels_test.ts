// The WebAssembly loops over long strings, against plain loops.
import assert from "node:assert/strict";
import fc from "../../support/seeded_fast_check.ts";
import { kernelsOf } from "../../../src/bytes/bulk_kernels.ts";
import { FlatBytes } from "../../../src/bytes/piecewise_bytes.ts";
import { createSharedBytes, moveWords, openSharedMemory } from "../../../src/bytes/shared_copy.ts";
import { xxh3Hex } from "../../../src/bytes/xxh3.ts";
import { countOnes, findBit } from "../../../src/commands/strings/bit_search.ts";

const BYTES = 2 ** 20 + 4096;
const [, piece] = createSharedBytes(2, BYTES, true), buffer = openSharedMemory(piece.memory);
const shared = new Uint8Array(buffer, piece.start, BYTES);
const local = new Uint8Array(BYTES);
for (let i = 0; i < BYTES; i++) local[i] = Math.imul(i ^ i >> 9, 0x9e3779b1) >>> 24;

Deno.test("kernelsOf() has functions only for shared WebAssembly memory", () => {
  assert.notEqual(kernelsOf(buffer), null);
  assert.equal(kernelsOf(local.buffer), null);
});

Deno.test("countOnes() counts every range of shared memory as a loop over bits does", () => {
  shared.set(local);
  fc.assert(fc.property(fc.nat(600), fc.nat(5000), (from, count) => {
    let ones = 0;
    for (let bit = from; bit < from + count; bit++) ones += local[bit >> 3] >> 7 - bit % 8 & 1;
    assert.equal(countOnes(new FlatBytes(shared), from, from + count), ones);
  }));
});

Deno.test("merge() applies each truth table, and leaves the surrounding bytes unchanged", () => {
  for (let table = 0; table < 16; table++) {
    const to = 3 + table, from = 1001, count = 16 * (table + 1), expected = local.slice(0, 2000);
    for (let i = 0; i < count; i++) {
      let byte = 0;
      for (let bit = 0; bit < 8; bit++) {
        const row = (local[to + i] >> bit & 1) * 2 + (local[from + i] >> bit & 1);
        byte |= (table >> row & 1) << bit;
      }
      expected[to + i] = byte;
    }
    shared.set(local.subarray(0, 2000));
    kernelsOf(buffer)!.merge(table, piece.start + to, piece.start + from, count, 0);
    assert.deepEqual(shared.slice(0, 2000), expected);
  }
});

Deno.test("XXH3 of shared memory equals that of a copy, around blocks, buffers and steps", () => {
  shared.set(local);
  for (const length of [1024, 1025, 2048, 2049, 15_360, 15_361, 16_385, 2 ** 20 + 1025]) {
    const hashOf = (bytes: Uint8Array) => xxh3Hex(new FlatBytes(bytes.subarray(5, 5 + length)));
    assert.equal(hashOf(shared), hashOf(local), `${length} bytes`);
  }
});

Deno.test("moveWords() moves overlapping ranges as copyWithin() does", () => {
  const arrays = [new Int32Array(buffer, piece.start + 4, 200), new Int32Array(200)];
  fc.assert(fc.property(fc.nat(99), fc.nat(99), fc.nat(100), (to, from, count) => {
    for (const words of arrays) {
      words.forEach((_, i) => words[i] = i);
      const expected = [...words].copyWithin(to, from, from + count);
      moveWords(words, to, from, from + count);
      assert.deepEqual([...words], expected);
    }
  }));
});

Deno.test("findBit() finds the end of every run in shared memory", () => {
  const value = new FlatBytes(shared);
  for (const wanted of [0, 1]) {
    for (let at = 3; at < 600; at++) {
      shared.fill(wanted === 1 ? 0 : 0xff, 0, 600)[at] ^= 1;
      assert.equal(findBit(value, wanted, 20, 500 * 8), at < 500 ? at * 8 + 7 : -1);
    }
  }
});
