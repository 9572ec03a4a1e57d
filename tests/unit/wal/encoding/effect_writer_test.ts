// The effect encoder's copies, which differ by the length of a value and the memory that holds it.
import assert from "node:assert/strict";
import { createSharedBytes, openSharedMemory } from "../../../../src/bytes/shared_copy.ts";
import { EffectWriter } from "../../../../src/wal/encoding/effect_writer.ts";
import { assertSameBytes, payload } from "../../../support/data/payload.ts";

const BYTES = 65_536, VIEW_START = 24;
const MEMORIES = {
  local: new ArrayBuffer(BYTES),
  shared: new SharedArrayBuffer(BYTES),
  WebAssembly: openSharedMemory(createSharedBytes(1, BYTES, true)[0].memory),
};

for (const [name, buffer] of Object.entries(MEMORIES)) {
  Deno.test(`EffectWriter copies short and long values from ${name} memory`, () => {
    const source = payload(BYTES - VIEW_START, 1), writer = new EffectWriter(0);
    new Uint8Array(buffer, VIEW_START).set(source);
    const check = (start: number, count: number, write: () => void) => {
      const end = writer.length + (count < 256 ? 2 : 3) + count;
      writer.reserve(end - writer.length);
      write();
      assert.equal(writer.length, end);
      assertSameBytes(writer.bytes.slice(end - count, end), source.slice(start, start + count));
    };
    for (const count of [0, 1, 4, 5, 8, 9, 511, 512, 513, 4099, 40_001]) {
      check(7, count, () => writer.bin(new DataView(buffer, VIEW_START), 7, 7 + count));
      check(12, count, () => writer.binWords(new Int32Array(buffer, VIEW_START), 3, count));
    }
  });
}
