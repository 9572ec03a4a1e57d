// copyShort(), with views that end at the permitted slack, so that any overrun throws.
import assert from "node:assert/strict";
import { copyShort } from "../../../src/bytes/short_copy.ts";

Deno.test("copyShort() copies arbitrary bytes, and touches at most 3 after them", () => {
  const from = new Uint8Array(new SharedArrayBuffer(96)), to = new Uint8Array(96);
  // Include bit patterns that would be a sign bit, an infinity or a NaN in a number.
  for (let i = 0; i < from.length; i++) from[i] = i % 5 === 0 ? 255 : i * 37;
  for (let length = 0; length <= 72; length++) {
    for (const [start, at] of [[0, 0], [4, 1], [3, 7]]) {
      to.fill(170);
      const end = start + length, slack = (4 - length % 4) % 4;
      // The views end with the slack, so any access after it throws.
      copyShort(
        new DataView(from.buffer, 0, end + slack),
        start,
        end,
        new DataView(to.buffer, 0, at + length + slack),
        at,
      );
      assert.deepEqual(to.subarray(at, at + length), new Uint8Array(from.slice(start, end)));
      assert.ok(to.subarray(0, at).every((byte) => byte === 170));
    }
  }
});

Deno.test("copyShort() copies from and to offsets around 2 GiB and 4 GiB", () => {
  const bytes = new Uint8Array(2 ** 32 + 128);
  const view = new DataView(bytes.buffer);
  const value = Uint8Array.from({ length: 37 }, (_, i) => i + 1);
  bytes.set(value);
  for (const far of [2 ** 31 - 16, 2 ** 31 + 64, 2 ** 32 - 16, 2 ** 32 + 64]) {
    copyShort(view, 0, value.length, view, far);
    bytes.fill(0, 0, value.length);
    copyShort(view, far, far + value.length, view, 0);
    assert.deepEqual(bytes.slice(0, value.length), value, `at ${far}`);
  }
});
