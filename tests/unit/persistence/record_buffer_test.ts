// The buffer of a WAL record, which starts as a part of the thread's WebAssembly memory.
import assert from "node:assert/strict";
import { createSharedBytes, openSharedMemory } from "../../../src/bytes/shared_copy.ts";
import { RecordBuffer } from "../../../src/persistence/record_buffer.ts";
import { assertSameBytes, payload } from "../../support/data/payload.ts";

Deno.test("RecordBuffer keeps its bytes as it grows, and then returns to its first buffer", () => {
  openSharedMemory(createSharedBytes(1, 65_536, true)[0].memory);
  const buffer = new RecordBuffer(), first = buffer.bytes;
  for (const seed of [1, 2]) {
    const value = payload(100, seed);
    buffer.bin(new DataView(value.buffer), 0, value.length);
    for (const bytes of [0, 2 ** 20, 2 ** 23]) {
      buffer.reserve(bytes);
      assertSameBytes(buffer.bytes.subarray(2, buffer.length), value);
    }
    buffer.clear();
    assert.ok(buffer.bytes === first);
  }
});
