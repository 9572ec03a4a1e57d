// Copies between shared and thread-local memory, at every alignment and beyond one step's length.
import assert from "node:assert/strict";
import {
  copyFromShared,
  copyIn,
  createFastCopyBytes,
  createSharedBytes,
  isFastCopy,
  openSharedMemory,
} from "../../../src/bytes/shared_copy.ts";

const LENGTHS = [0, 1, 7, 255, 256, 257, 1000, 16_383, 16_384, 16_385, 40_003];
const ROOM_BYTES = 65_536;
const REST = 0xee;

for (const isQuick of [true, false]) {
  const what = isQuick ? "memory of WebAssembly" : "a SharedArrayBuffer";

  Deno.test(`copies from and to ${what} leave the surrounding bytes unchanged`, () => {
    const [, piece] = createSharedBytes(2, 2 * ROOM_BYTES, isQuick);
    const buffer = openSharedMemory(piece.memory);
    const shared = new Uint8Array(buffer, piece.start, piece.length);
    const near = createFastCopyBytes(ROOM_BYTES), far = new Uint8Array(ROOM_BYTES);
    assert.deepEqual([isFastCopy(near), isFastCopy(far)], [true, false]);
    for (const own of [near, far]) {
      for (const [i, length] of LENGTHS.entries()) {
        const at = 3 + i, start = 100 + (i * 5) % 8;
        const value = Uint8Array.from({ length }, (_, each) => (each * 31 + i) % 251);
        const expected = new Uint8Array(length + 16).fill(REST);
        expected.set(value, 8);

        shared.fill(REST);
        own.fill(0);
        own.set(value, at);
        copyIn(own, at, length, shared, start);
        assert.deepEqual(shared.slice(start - 8, start + length + 8), expected);

        own.fill(REST);
        copyFromShared(shared.subarray(start, start + length), own, at + 8);
        assert.deepEqual(own.slice(at, at + length + 16), expected);
      }
    }
  });
}

Deno.test("a copy that is too long is rejected, and the bytes after its buffer are unchanged", () => {
  const [piece] = createSharedBytes(1, ROOM_BYTES, true), buffer = openSharedMemory(piece.memory);
  const shared = new Uint8Array(buffer, piece.start, piece.length).fill(1);
  const first = createFastCopyBytes(1024), behind = createFastCopyBytes(1024);
  assert.throws(() => copyFromShared(shared.subarray(0, 1000), first, 100), RangeError);
  assert.ok(behind.every((byte) => byte === 0));
  assert.throws(() => copyIn(first, 0, first.length, shared.subarray(0, 1000), 0), RangeError);
  assert.ok(shared.every((byte) => byte === 1));
});

Deno.test("createFastCopyBytes() returns an ordinary buffer once its memory is full", () => {
  const buffers = Array.from({ length: 256 }, () => createFastCopyBytes(ROOM_BYTES));
  const count = buffers.filter(isFastCopy).length;
  assert.ok(count > 50 && count < buffers.length, `${count}`);
  for (const [i, each] of buffers.entries()) each.fill(i);
  for (const [i, each] of buffers.entries()) assert.ok(each.every((byte) => byte === i));
});

Deno.test("copyIn() copies within one shared memory and between two", () => {
  const [from, ...targets] = [2, 1].flatMap((count) => createSharedBytes(count, ROOM_BYTES, true))
    .map(({ memory, start, length }) => new Uint8Array(openSharedMemory(memory), start, length));
  from.forEach((_, i) => from[i] = i % 251);
  for (const to of targets) {
    for (const length of LENGTHS) {
      const expected = new Uint8Array(length + 16).fill(REST);
      expected.set(from.subarray(3, 3 + length), 8);
      copyIn(from, 3, length, to.fill(REST), 8);
      assert.deepEqual(to.slice(0, length + 16), expected);
    }
  }
});
