// Compares the WebAssembly loops over HyperLogLog registers with the plain ones.
import assert from "node:assert/strict";
import {
  createFastCopyBytes,
  createSharedBytes,
  openSharedMemory,
} from "../../../../src/bytes/shared_copy.ts";
import { cardinalityOf, emptyHistogram } from "../../../../src/commands/hyperloglog/cardinality.ts";
import { kernelFor } from "../../../../src/commands/hyperloglog/register_kernel.ts";
import {
  DENSE_BYTES,
  mergeRegisters,
  REGISTERS,
  Sketch,
} from "../../../../src/commands/hyperloglog/sketch.ts";

Deno.test("the register kernel merges, counts and packs like the plain loops", () => {
  openSharedMemory(createSharedBytes(1, 65_536, true)[0].memory);
  const registers = createFastCopyBytes(REGISTERS), packed = createFastCopyBytes(DENSE_BYTES);
  assert.notEqual(kernelFor(registers, packed), null);
  for (
    const [from, end] of [[0, 0], [0, 1], [777, 999], [REGISTERS - 1, REGISTERS], [0, REGISTERS]]
  ) {
    const plain = new Sketch(null, 0, 0), expected = new Uint8Array(REGISTERS).fill(40, from, end);
    for (let i = 0; i < REGISTERS; i++) plain.set(i, i * 31 % 67 & 63);
    const stored = plain.bytes.slice();
    packed.set(stored);
    registers.set(expected);
    mergeRegisters(expected, stored, stored.length);
    mergeRegisters(registers, packed, packed.length);
    assert.deepEqual(registers, expected);
    assert.equal(cardinalityOf(registers), cardinalityOf(expected));
    const fast = new Sketch(packed, packed.length, 0);
    plain.setAll(expected);
    fast.setAll(registers);
    for (let at = fast.changedFrom; at < fast.changedTo; at++) stored[at] = packed[at];
    assert.deepEqual(stored, plain.bytes);
    assert.deepEqual(packed, plain.bytes);
  }
});

Deno.test("mergeRegisters() keeps the histogram of overlapping sparse sketches", () => {
  const registers = new Uint8Array(REGISTERS), histogram = emptyHistogram();
  assert.equal(cardinalityOf(registers, histogram), 0);
  for (const step of [1, 2, 3]) {
    const sketch = new Sketch(null, 0, Infinity);
    for (let i = 0; i < 300; i++) sketch.set(i * step, 1 + (i >> 2) % 32);
    assert.ok(mergeRegisters(registers, sketch.bytes, sketch.bytes.length, histogram));
    const expected = new Int32Array(histogram.length);
    for (const value of registers) expected[value]++;
    assert.deepEqual(histogram, expected);
  }
});
